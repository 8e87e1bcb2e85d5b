package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The ConfigMaps of one namespace are kept in etcd, as the real API server keeps all objects. So witnesses see what happens to its data.
const (
	configMapsPath = "/api/v1/namespaces/kube-public/configmaps"
	configMapsKey  = "/registry/configmaps/kube-public/"
	// etcdTimeout is a sixth of the real server's --request-timeout.
	etcdTimeout = 10 * time.Second
)

var configMaps = v1.Resource("configmaps")

// serveConfigMaps adds get, create, update and the watch of one name.
func (s *apiServer) serveConfigMaps(mux *http.ServeMux) {
	for pattern, serve := range map[string]func(*clientv3.Client, http.ResponseWriter, *http.Request) error{
		"GET " + configMapsPath + "/{name}": getConfigMap,
		"PUT " + configMapsPath + "/{name}": putConfigMap,
		"POST " + configMapsPath:            putConfigMap,
		"GET " + configMapsPath:             watchConfigMap,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			client, err := s.storage()
			if len(r.TLS.VerifiedChains) == 0 {
				err = apierrors.NewUnauthorized("no certificate")
			}
			if err == nil {
				err = serve(client, w, r)
			}
			if err != nil {
				w.WriteHeader(int(statusOf(err).Code))
				_ = json.NewEncoder(w).Encode(statusOf(err)) //nolint:errchkjson // the client has left
			}
		})
	}
}

func statusOf(err error) metav1.Status {
	known, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok {
		known = apierrors.NewInternalError(err)
	}
	known.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	return known.ErrStatus
}

func decode(kv *mvccpb.KeyValue) (object v1.ConfigMap) {
	_ = json.Unmarshal(kv.Value, &object) // putConfigMap has encoded it
	object.ResourceVersion = strconv.FormatInt(kv.ModRevision, 10)
	return object
}

func getConfigMap(client *clientv3.Client, w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), etcdTimeout)
	defer cancel()
	found, err := client.Get(ctx, configMapsKey+r.PathValue("name"))
	if err != nil {
		return err
	}
	if len(found.Kvs) == 0 {
		return apierrors.NewNotFound(configMaps, r.PathValue("name"))
	}
	return json.NewEncoder(w).Encode(decode(found.Kvs[0]))
}

func putConfigMap(client *clientv3.Client, w http.ResponseWriter, r *http.Request) error {
	var object v1.ConfigMap
	if err := json.NewDecoder(r.Body).Decode(&object); err != nil {
		return err
	}
	data, err := json.Marshal(object)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(r.Context(), etcdTimeout)
	defer cancel()
	key := configMapsKey + object.Name
	was, _ := strconv.ParseInt(object.ResourceVersion, 10, 64) // 0 for a new object
	done, err := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", was)).Then(clientv3.OpPut(key, string(data))).Commit()
	if err != nil {
		return err
	}
	if !done.Succeeded {
		return apierrors.NewConflict(configMaps, object.Name, errors.New("the object has been modified"))
	}
	return json.NewEncoder(w).Encode(decode(&mvccpb.KeyValue{Value: data, ModRevision: done.Header.Revision}))
}

func watchConfigMap(client *clientv3.Client, w http.ResponseWriter, r *http.Request) error {
	var from []clientv3.OpOption
	if seen, err := strconv.ParseInt(r.FormValue("resourceVersion"), 10, 64); err == nil {
		from = append(from, clientv3.WithRev(seen+1))
	}
	send := func(kind string, object any) {
		_ = json.NewEncoder(w).Encode(map[string]any{"type": kind, "object": object}) //nolint:errchkjson // the client has left
		_ = http.NewResponseController(w).Flush()
	}

	name := strings.TrimPrefix(r.FormValue("fieldSelector"), "metadata.name=")
	for batch := range client.Watch(clientv3.WithRequireLeader(r.Context()), configMapsKey+name, from...) {
		if batch.CompactRevision != 0 {
			send("ERROR", statusOf(apierrors.NewResourceExpired("too old resource version")))
		}
		for _, event := range batch.Events {
			send("MODIFIED", decode(event.Kv))
		}
	}
	return nil
}
