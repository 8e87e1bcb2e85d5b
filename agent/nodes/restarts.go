package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/kube"
)

// The annotations that coordinate kubelet restarts in waves on Nodes without a control plane. The controller writes AnnotationTurn. A
// node writes the others to its own Node, which its kubelet's certificate allows.
const (
	AnnotationRestart   = "rekindle/restart"   // RestartRequest
	AnnotationTurn      = "rekindle/turn"      // Turn
	AnnotationRestarted = "rekindle/restarted" // RestartRequest.Of, once the node is healthy with it
	AnnotationRefused   = "rekindle/refused"   // Refusal
)

// RestartRequest is what a node wants to restart.
type RestartRequest struct {
	What string `json:"what"`
	// Of is the edition that the restart is for.
	Of string `json:"of,omitempty"`
	// Drain requests a drain first, which Kubernetes requires before a kubelet changes minor version.
	Drain bool `json:"drain,omitempty"`
	// AnyTime marks a restart that is not for a new edition and ignores the window. A renewed CA must be trusted before it signs.
	AnyTime bool      `json:"anyTime,omitempty"`
	Asked   time.Time `json:"asked"`
}

// Refusal names an edition that nodes rolled back from because one of them was unhealthy with it.
type Refusal struct {
	Of  string `json:"of"`  // the edition
	Why string `json:"why"` // includes the node that failed
}

// RefusalOf returns a Node's refusal, or the zero value.
func RefusalOf(node *corev1.Node) Refusal {
	r := annotated[Refusal](node, AnnotationRefused)
	if r == nil {
		return Refusal{}
	}
	r.Why = truncate(r.Why)
	return *r
}

// Turn is the controller's answer.
type Turn struct {
	// For is the Asked time of the request being answered, since a node may change its request.
	For time.Time `json:"for"`
	// Waits is why the node may not restart anything yet.
	Waits string `json:"waits,omitempty"`
	// Refused is the requested edition if it was rolled back. Waits then names the node that failed.
	Refused string `json:"refused,omitempty"`
	// Since is when the turn began, and Granted is when the node may restart. The drain happens in between.
	Since   time.Time `json:"since,omitzero"`
	Granted time.Time `json:"granted,omitzero"`
	// Cordoned is set if the controller cordoned the Node and must uncordon it.
	Cordoned bool `json:"cordoned,omitempty"`
}

// Grants reports whether the turn allows the requested restart.
func (t *Turn) Grants(request *RestartRequest) bool {
	return t != nil && request != nil && t.For.Equal(request.Asked) && !t.Granted.IsZero()
}

// maxAnnotationText limits the text passed on to other nodes, because a node can write anything to its own Node.
const maxAnnotationText = 500

// RestartRequestOf returns a Node's restart request, or nil.
func RestartRequestOf(node *corev1.Node) *RestartRequest {
	request := annotated[RestartRequest](node, AnnotationRestart)
	if request != nil {
		request.What = truncate(request.What)
	}
	return request
}

func truncate(text string) string {
	if len(text) <= maxAnnotationText {
		return text
	}
	const more = "…"
	return strings.ToValidUTF8(text[:maxAnnotationText-len(more)], "") + more
}

// Refuse returns a Refusal, truncated to fit the annotation.
func Refuse(of, why string) Refusal { return Refusal{Of: of, Why: truncate(why)} }

// TurnOf returns the controller's answer to a Node, or nil.
func TurnOf(node *corev1.Node) *Turn { return annotated[Turn](node, AnnotationTurn) }

// annotated decodes an annotation. A malformed one counts as absent, so it gets rewritten.
func annotated[T any](node *corev1.Node, name string) *T {
	text, ok := node.Annotations[name]
	value := new(T)
	if !ok || json.Unmarshal([]byte(text), value) != nil {
		return nil
	}
	return value
}

// healthTimeout is how long a restarted node may stay unhealthy before it blocks other restarts. About 20 seconds is typical.
// A shorter time pauses a wave for nodes that are only slow; a longer one lets the other slots of a wave continue past a broken node.
const healthTimeout = 2 * time.Minute

// Waves limits how many Nodes restart, and when.
type Waves struct {
	Percent int    // of all Nodes, at once
	Open    bool   // whether the window is open
	Window  string // as configured
}

// Answer is an update to a Node's turn.
type Answer struct {
	Turn          *Turn // nil removes the annotation
	Unschedulable *bool // nil means unchanged
}

// ScheduleRestarts answers all pending restart requests and releases finished ones. The first Node restarts alone for a new edition. Each
// Node that is healthy with it allows one more concurrent restart, up to waves.Percent. A Node that stays unhealthy blocks all others,
// and one that rolled back blocks those that want the same edition.
func ScheduleRestarts(all map[string]*corev1.Node, waves Waves, now time.Time) map[string]Answer {
	answers, waiting, active := map[string]Answer{}, []string{}, []string{}
	blocked, healthy, refused := "", map[string]int{}, refusals(all) // the maps are keyed by edition
	for _, name := range slices.Sorted(maps.Keys(all)) {
		node := all[name]
		if of := node.Annotations[AnnotationRestarted]; of != "" {
			healthy[of]++
		}
		request, turn := RestartRequestOf(node), TurnOf(node)
		switch {
		case request == nil && node.Annotations[AnnotationTurn] != "":
			answers[name] = release(turn)
		case request == nil:
		case turn == nil || turn.Since.IsZero():
			waiting = append(waiting, name)
		default:
			active = append(active, name)
			if !turn.For.Equal(request.Asked) { // the request changed during its turn
				answers[name] = begin(all, name, turn.Cordoned, now)
			} else if !turn.Granted.IsZero() && now.Sub(turn.Granted) > healthTimeout {
				blocked = fmt.Sprintf("%s has restarted %s and is not healthy yet: fix it, revert the change, or terminate it", name, request.What)
			}
		}
	}
	for _, name := range waiting {
		request := RestartRequestOf(all[name])
		turn := Turn{For: request.Asked, Waits: blocked}
		switch atOnce := min(max(1, len(all)*waves.Percent/100), 1+healthy[request.Of]); {
		case blocked != "":
		case refused[request.Of] != "" && !request.AnyTime:
			turn.Waits, turn.Refused = refused[request.Of], request.Of
		case !waves.Open && !request.AnyTime:
			turn.Waits = "changes are applied in the window " + waves.Window
		case len(active) >= atOnce:
			turn.Waits = "others have their turn: " + strings.Join(active[:min(len(active), 3)], ", ")
		default:
			active = append(active, name)
			answers[name] = begin(all, name, false, now)
			continue
		}
		if was := TurnOf(all[name]); was == nil || *was != turn {
			answers[name] = Answer{Turn: &turn}
		}
	}
	return answers
}

// refusals returns the editions that Nodes rolled back from, with the reasons.
func refusals(all map[string]*corev1.Node) map[string]string {
	refused := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if refusal := RefusalOf(all[name]); refusal.Of != "" {
			refused[refusal.Of] = refusal.Why
		}
	}
	return refused
}

// begin starts a Node's turn and cordons it if it needs a drain. If no other Node can take the pods they stay, since upgrading the kubelet
// under running pods is better than not running them at all.
func begin(all map[string]*corev1.Node, name string, cordoned bool, now time.Time) Answer {
	request := RestartRequestOf(all[name])
	turn := &Turn{For: request.Asked, Since: now.UTC().Truncate(time.Second), Cordoned: cordoned}
	if !request.Drain || all[name].Spec.Unschedulable || !hasOtherNode(all, name) {
		return Answer{Turn: turn}
	}
	turn.Cordoned = true
	return Answer{Turn: turn, Unschedulable: &turn.Cordoned}
}

// hasOtherNode reports whether another Node accepts pods that have no tolerations.
func hasOtherNode(all map[string]*corev1.Node, name string) bool {
	for other, node := range all {
		closed := slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule })
		if other != name && ready(node) && !node.Spec.Unschedulable && !closed {
			return true
		}
	}
	return false
}

// release ends a Node's turn, and uncordons it if the controller cordoned it.
func release(turn *Turn) Answer {
	if turn == nil || !turn.Cordoned {
		return Answer{}
	}
	return Answer{Unschedulable: new(bool)}
}

// drainInterval is how often a draining Node's pods are checked. kubectl also retries evictions every five seconds.
const drainInterval = 5 * time.Second

// syncRestarts answers the Nodes' restart requests, and drains those that need it.
func (c *Controller) syncRestarts(ctx context.Context, nodes map[string]*corev1.Node) {
	now := time.Now()
	if refused := refusals(nodes); len(refused) == 0 {
		c.refused = nil // the same edition may be published, and refused, again
	} else if !maps.Equal(refused, c.refused) {
		if err := c.Refused(ctx, refused); err == nil {
			c.refused = refused
		} else if ctx.Err() == nil {
			c.Logger.Warn("cannot record rolled-back editions in the store yet", "error", err)
		}
	}
	for name, answer := range ScheduleRestarts(nodes, c.Waves(now), now) {
		c.writeAnswer(ctx, nodes[name], answer)
	}
	if now.Before(c.nextDrain) {
		return
	}
	c.nextDrain = now.Add(drainInterval)
	for _, node := range nodes {
		request, turn := RestartRequestOf(node), TurnOf(node)
		if request == nil || turn == nil || turn.Since.IsZero() || !turn.Granted.IsZero() {
			continue
		}
		next := *turn
		if next.Waits = ""; request.Drain && node.Spec.Unschedulable {
			next.Waits = Drain(ctx, c.Client, node.Name)
		}
		if next.Waits == "" {
			next.Granted = now.UTC().Truncate(time.Second)
		}
		if next != *turn {
			c.writeAnswer(ctx, node, Answer{Turn: &next})
		}
	}
}

// writeAnswer patches the Node, unless it has changed since the answer was decided.
func (c *Controller) writeAnswer(ctx context.Context, node *corev1.Node, answer Answer) {
	type object = map[string]any
	var text any // null removes the annotation
	why := "its restart is over"
	if answer.Turn != nil {
		data, err := json.Marshal(answer.Turn)
		if err != nil {
			return // unreachable: a Turn always marshals
		}
		text, why = string(data), "waits for its turn to restart: "+answer.Turn.Waits
		if !answer.Turn.Granted.IsZero() {
			why = "may restart " + RestartRequestOf(node).What
		} else if answer.Turn.Waits == "" {
			why = "has its turn to restart " + RestartRequestOf(node).What
		}
	}
	patch := object{"metadata": object{"resourceVersion": node.ResourceVersion, "annotations": object{AnnotationTurn: text}}}
	if answer.Unschedulable != nil {
		patch["spec"] = object{"unschedulable": *answer.Unschedulable}
	}
	c.logChange(ctx, node.Name, why, c.Client.Patch(ctx, kube.Nodes, "", node.Name, patch, ""))
}
