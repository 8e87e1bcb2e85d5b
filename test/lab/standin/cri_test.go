package main

import (
	"context"
	"net"
	"testing"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	api "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/test/lab/standin/pods"
	"rekindle/test/lab/standin/root"
)

// The real clients understand the messages that are encoded by hand.
func TestCRI(t *testing.T) {
	tree(t, nil)
	expect(t, pods.Write([]pods.Sandbox{
		{ID: "s1", UID: "u", Name: "web", Seen: time.Unix(5, 0).UTC(), Containers: []pods.Container{{ID: "c1", Attempt: 2, Exited: true}}},
		{ID: "s2", Containers: []pods.Container{{ID: "c2"}}},
	}), "")
	l, err := root.Listen(defaultSocket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go serveCRI(l) //nolint:errcheck // ends with Close

	conn, err := rpc.NewClient("passthrough:///localhost", rpc.WithTransportCredentials(insecure.NewCredentials()),
		rpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return root.Dial(defaultSocket) }))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, client := t.Context(), api.NewRuntimeServiceClient(conn)

	health, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	if health.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("health: got %v, %v; want SERVING", health, err)
	}
	_, err = client.Version(ctx, &api.VersionRequest{})
	expect(t, err, "Unimplemented")

	containers, err := client.ListContainers(ctx, &api.ListContainersRequest{Filter: &api.ContainerFilter{PodSandboxId: "s1"}})
	if got := containers.GetContainers(); len(got) != 1 || got[0].Metadata.Attempt != 2 || got[0].State != api.ContainerState_CONTAINER_EXITED {
		t.Errorf("containers: got %v, %v; want attempt 2, exited", got, err)
	}
	status, err := client.ContainerStatus(ctx, &api.ContainerStatusRequest{ContainerId: "c1"})
	if status.GetStatus().GetExitCode() != 1 {
		t.Errorf("status: got %v, %v; want exit code 1", status, err)
	}

	_, err = client.StopPodSandbox(ctx, &api.StopPodSandboxRequest{PodSandboxId: "s2"})
	expect(t, err, "")
	sandboxes, err := client.ListPodSandbox(ctx, &api.ListPodSandboxRequest{})
	got := sandboxes.GetItems()
	if len(got) != 2 || got[0].State != api.PodSandboxState_SANDBOX_READY || got[1].State != api.PodSandboxState_SANDBOX_NOTREADY {
		t.Fatalf("sandboxes: got %v, %v; want only the second one stopped", got, err)
	}
	if seen := got[0].Annotations["kubernetes.io/config.seen"]; seen != "1970-01-01T00:00:05Z" {
		t.Errorf("seen: got %q, want second 5", seen)
	}
}
