package witness

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// Namespace has the witnesses' objects. Every cluster has it, and no other test uses it.
const Namespace = "kube-public"

// writer returns a witness that reads and replaces the ConfigMap. Its pause keeps it below client-go's five requests a second.
func (g *Group) writer(route *Route, number int) Check {
	c := &client{route: route}
	return Check{
		Name:  fmt.Sprintf("%s: writer %d", route.Name, number),
		Pause: time.Second / 2,
		Do:    func(context.Context) error { return c.use(g.swap) },
	}
}

// swap reads the ConfigMap, and writes its next version unless another writer is quicker.
func (g *Group) swap(ctx context.Context, api kubernetes.Interface) error {
	maps, start := api.CoreV1().ConfigMaps(Namespace), time.Now()
	object, err := maps.Get(ctx, g.object, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		object, err = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: g.object}}, nil
	}
	if err != nil {
		return fmt.Errorf("read: %w", err)
	}
	read := Operation{Span: Span{start, time.Now()}, Found: valueOf(object), Acknowledged: true}

	write := Operation{Found: read.Found, Wrote: Value{Number: read.Found.Number + 1, Nonce: rand.Text()[:8]}}
	object.Data = map[string]string{"number": strconv.Itoa(write.Wrote.Number), "nonce": write.Wrote.Nonce}
	if g.padding > 0 {
		object.Data["padding"] = strings.Repeat(write.Wrote.Nonce, g.padding/len(write.Wrote.Nonce))
	}
	write.From = time.Now()
	if object.ResourceVersion == "" {
		_, err = maps.Create(ctx, object, metav1.CreateOptions{FieldManager: write.Wrote.Mark()})
	} else {
		_, err = maps.Update(ctx, object, metav1.UpdateOptions{FieldManager: write.Wrote.Mark()})
	}
	write.To, write.Acknowledged = time.Now(), err == nil

	g.record(func(t *Testimony) {
		t.History = append(t.History, read, write)
		if write.Acknowledged {
			g.written = write.To
		}
	})
	if err == nil || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return nil
	}
	return fmt.Errorf("write: %w", err)
}

// Mark is in the URL of the value's write, and so in its audit record.
func (v Value) Mark() string { return fmt.Sprintf("write-%d-%s", v.Number, v.Nonce) }

func valueOf(object *corev1.ConfigMap) Value {
	number, _ := strconv.Atoi(object.Data["number"]) // 0 before the first write
	return Value{Number: number, Nonce: object.Data["nonce"]}
}
