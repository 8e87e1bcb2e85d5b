package undelete

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/internal/human"
	"rekindle/operator/history/objects"
)

// Action says what becomes of an object.
type Action string

// The actions.
const (
	Create  Action = "create"
	Finish  Action = "finish"  // an interrupted run has created it
	Reserve Action = "reserve" // a retained volume waits for the new claim
	Amend   Action = "amend"   // the default ServiceAccount gets its settings
	Wait    Action = "wait"    // it has returned, and a controller has not made its owner yet
	Keep    Action = "keep"
	Skip    Action = "skip"
	Cannot  Action = "cannot"
)

// Writes reports whether the action changes the cluster.
func (a Action) Writes() bool { return a == Create || a == Finish || a == Reserve || a == Amend }

// Step is one object's part of a plan.
type Step struct {
	*Object
	Action Action
	Note   string
	New    *unstructured.Unstructured // for Create
	// Expected is set if the object is left to a controller, which should make it under the same name.
	Expected bool
}

// Partial reports whether the object is known to return without a field, or still lacks an owner that should have come.
func (s Step) Partial() bool { return s.Action == Wait || s.Action == Create && len(s.Drops) > 0 }

// Plan lists steps in the order of their stages.
type Plan []Step

// stage orders the steps. A stage begins once the one before has succeeded.
type stage int

const (
	containers  stage = iota
	foundations       // volumes before their claims; accounts before their tokens
	data
	workloads
	quotas // a new quota refuses everything until its controller has counted
)

func stageOf(r objects.Ref) stage {
	switch r.Type {
	case objects.Namespaces, objects.Definitions:
		return containers
	case volumes, accounts, "roles", "limitranges", "networkpolicies":
		return foundations
	case claims, objects.Secrets, "configmaps", "rolebindings", services:
		return data
	case "resourcequotas":
		return quotas
	}
	return workloads
}

// Make decides what becomes of each object. It leaves out those that a selector in skip matches.
func Make(f *Facts, skip []objects.Ref) (plan Plan, err error) {
	root := f.Objects[slices.IndexFunc(f.Objects, func(o *Object) bool { return o.Ref == f.Root })]
	if root.Live != nil && !lives(root.Live) {
		return nil, fmt.Errorf("%s is still being deleted: wait until it is gone", f.Root)
	}
	if f.outdated(root) {
		return nil, fmt.Errorf("nothing was done, because that state is outdated: %s existed again at %s, and the store lacks its end. "+
			"If it was deleted just now, run this again in a few seconds; otherwise choose a state with --at", f.Root, f.Deletion.Again)
	}

	skipped := func(r objects.Ref) bool {
		return slices.ContainsFunc(skip, func(selector objects.Ref) bool { return selector.Selects(r) })
	}
	for _, o := range f.Objects {
		s := f.decide(o)
		switch {
		case skipped(o.Ref):
			s = Step{Object: o, Action: Skip, Note: "by --skip"}
		case o.isDefaultAccount() && f.inNamespace(o.Ref) && f.decide(root).Action.Writes():
			s = amendAccount(o)
		case s.Action == Create && o.volumeName() != "":
			volume := bind(&s, f.Volumes[o.volumeName()])
			plan = append(plan, slices.DeleteFunc(volume, func(s Step) bool { return skipped(s.Ref) })...)
		}
		plan = append(plan, s)
	}

	slices.SortFunc(plan, func(a, b Step) int { return cmp.Or(cmp.Compare(stageOf(a.Ref), stageOf(b.Ref)), a.Compare(b.Ref)) })
	plan.holdWorkloads(slices.DeleteFunc(slices.Clone(f.Unread), skipped))
	plan.skipTokens()
	plan.planOwners()
	return plan, nil
}

// CheckSkip fails if a selector names an object that is not among the facts, since the one that was meant would be created.
func (f *Facts) CheckSkip(skip []objects.Ref) error {
	all := slices.Clone(f.Unread)
	for _, o := range slices.AppendSeq(slices.Clone(f.Objects), maps.Values(f.Volumes)) {
		all = append(all, o.Ref)
	}
	for _, selector := range skip {
		if selector.Name != "" && !slices.ContainsFunc(all, selector.Selects) {
			return fmt.Errorf("%s is not in the plan: --dry-run without it lists the names", selector)
		}
	}
	return nil
}

// holdWorkloads keeps a namespace's workloads away while some of its data cannot return. Their controllers would replace that for good.
// An object that was not read may have belonged to a custom resource.
func (p Plan) holdWorkloads(unread []objects.Ref) {
	missing, unknown := map[string]objects.Ref{}, map[string]objects.Ref{}
	for _, r := range unread {
		unknown[r.Namespace] = r
	}

	for i, s := range p {
		if s.Action == Cannot && slices.Contains(withData, s.Type) {
			missing[s.Namespace] = s.Ref
		}
		needs := missing[s.Namespace]
		if s.IsCustom() {
			needs = cmp.Or(needs, unknown[s.Namespace])
		}
		if s.Action == Create && stageOf(s.Ref) == workloads && needs.Name != "" {
			p[i].Action, p[i].Note = Cannot, fmt.Sprintf("it may need %s/%s: mend that, or give --skip %[1]s/%[2]s", needs.Type, needs.Name)
		}
	}
}

func (f *Facts) decide(o *Object) Step {
	s := Step{Object: o}
	switch {
	case o.Stored != nil && f.leftOut(o) != "":
		s.Action, s.Note, s.Expected = Skip, f.leftOut(o), f.expects(o)
		if operator := f.operatorOf(o); operator != nil && o.Live == nil {
			s.Note = fmt.Sprintf("it is left to the controller of %s %s: if that does not make it again, undelete it by name",
				operator.Kind, operator.Name)
		}
	case o.Problem != "":
		s.Action, s.Note = Cannot, o.Problem
	case o.Live == nil:
		s.Action = Create
		s.New, s.Note = fresh(o)
		s.Note = human.Join("; ", s.Note, human.When(o.StoredAs != "", "it was "+o.StoredAs+", and returns as "+o.Stored.GetAPIVersion()),
			human.When(len(o.Drops) > 0, "the API drops "+human.List(o.Drops...)))
	case !lives(o.Live):
		s.Action, s.Note = Cannot, "it is still being deleted: run this again when it is gone"
	case o.unfinished(o.Live):
		s.Action = Finish
	case o.Linkable:
		s.Action, s.Note = Finish, getsOwner
	case o.volumeName() != "" && objects.Text(o.Live, "spec", "volumeName") != o.volumeName():
		s.Action, s.Note = Cannot, "a new claim has its name, without the volume "+o.volumeName()+
			": stop its pods, delete it, and run this again with --at before the first deletion"
	default:
		s.Action, s.Note = Keep, "it exists"+human.When(o.Ref == f.Root, ", and is not changed: `rekindle history show` prints an earlier state")
	}
	return s
}

// unfinished reports whether a living object was made from this one, and lacks its owners.
func (o *Object) unfinished(is *unstructured.Unstructured) bool {
	return is != nil && is.GetLabels()[Label] == string(o.Stored.GetUID())
}

// Count returns for how many steps is returns true.
func (p Plan) Count(is func(Step) bool) (n int) {
	for _, s := range p {
		if is(s) {
			n++
		}
	}
	return n
}

// in returns the steps of a stage that Apply works on.
func (p Plan) in(now stage) Plan {
	return slices.DeleteFunc(slices.Clone(p), func(s Step) bool { return stageOf(s.Ref) != now || !s.Action.Writes() && s.Action != Wait })
}
