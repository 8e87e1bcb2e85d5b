package main

import (
	"cmp"
	"context"
	"fmt"
)

const settings = "cluster: prod\nkubernetes: {version: 1.37.3}\njoin: {iamRoles: [prod-minion]}\n"

// pools previews a change of the kubelet for all nodes. Each pool has a label, a taint and a limit of its own.
func (d desk) pools(ctx context.Context) error {
	for _, n := range []int{10, 100} {
		pools := "pools:\n" + repeat(max(1, n/d.divisor),
			"  p%[1]d: {node: {maxPods: 1%[1]d, labels: {pool: p%[1]d}, taints: [{key: p%[1]d, effect: NoSchedule}]}}\n")
		base, next := fmt.Sprint("pools-", n), fmt.Sprint("pools-", n, "-next")
		if err := cmp.Or(
			d.write(map[string]string{
				base + "/cluster.yaml": settings + pools,
				next + "/cluster.yaml": settings + pools + "kubelet: {config: {containerLogMaxFiles: 7}}\n",
			}),
			d.measure(ctx, fmt.Sprint("check_", n, "_pools"), 0, "check --no-programs "+next),
			d.measure(ctx, fmt.Sprint("diff_", n, "_pools"), 3, "diff "+next+" "+base),
		); err != nil {
			return err
		}
	}
	return nil
}

// files previews one changed file among many of a kilobyte.
func (d desk) files(ctx context.Context) error {
	for _, n := range []int{2_000, 20_000} {
		base, next := fmt.Sprint("files-", n), fmt.Sprint("files-", n, "-next")
		files := map[string]string{base + "/cluster.yaml": settings, next + "/cluster.yaml": settings, next + "/data/new": "new\n"}
		for i := range n / d.divisor {
			name, text := fmt.Sprintf("/data/%d/%d.txt", i%100, i), repeat(80, fmt.Sprint(i, " line %d\n"))
			files[base+name], files[next+name] = text, text
		}
		if err := cmp.Or(d.write(files), d.measure(ctx, fmt.Sprint("diff_", n, "_files"), 3, "diff "+next+" "+base)); err != nil {
			return err
		}
	}
	return nil
}

const workload = `---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web-%[1]d
  namespace: shop
  labels: {app.kubernetes.io/name: web-%[1]d, team: shop}
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: web-%[1]d}
  template:
    metadata:
      labels: {app.kubernetes.io/name: web-%[1]d}
    spec:
      containers:
      - name: web
        image: registry.example/shop/web:1.2.3
        args: [--listen=:8080, --upstream=https://api-%[1]d.shop.svc:443]
        ports:
        - containerPort: 8080
        resources:
          requests: {cpu: 100m, memory: 128Mi}
`

// addon checks one file of Deployments that is just below the limit of 16 MiB.
func (d desk) addon(ctx context.Context) error {
	count := 16 << 20 / (len(workload) + 1) / d.divisor
	return cmp.Or(
		d.write(map[string]string{"addon/cluster.yaml": settings, "addon/addons/all.yaml": repeat(count, workload)}),
		d.measure(ctx, "check_16MiB_addon", 0, "check --no-programs addon"))
}
