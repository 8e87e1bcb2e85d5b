/* Rules 17 to 19 of docs/reference/lineage.md: members that another tool runs, and an operator who moves the cluster in, back, or by a snapshot.
   lineage.pml has the masters' own changes in detail. Here a join is "list it, add it, ask for its promotion", and that request may land late. */

#ifndef N
#define N 2             /* masters */
#endif
#define OLD 2           /* old members: the lowest bits of a set */
#define BIT(i) (1 << (i))
#define THEIRS (BIT(OLD) - 1)
#define COUNT(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))

mtype = { importing, imported, returned };

/* The store */
bit keys, awaited, record, backup, whole;     /* whole: the backup has been read back */
mtype move;
byte members, adding, removing;               /* the change in progress is one of the last two */

/* etcd of the old cluster, and the machines */
byte voters = THEIRS, learners, asked;        /* asked: promotions that are on their way */
byte up = THEIRS, disks = THEIRS, ended;
byte retired;                                 /* the operator has named them */
bit second, back;                             /* masters have begun a generation; `move back` has said that it is done */

#define QUORUM (2 * COUNT(voters & up) > COUNT(voters))
#define IDLE (adding == 0 && removing == 0)
#define ME BIT(i)
#define EMPTY ((up & ME) && !(disks & ME) && keys && !second)

#ifdef F2
#define GONE (ended | THEIRS & ~up)
#else
#define GONE ended
#endif

#ifdef F3
#define REMOVABLE (members & (ended | THEIRS & ~up))
#else
#define REMOVABLE (members & ended)
#endif

#ifdef F1
#define AWAITED 0
#else
#define AWAITED awaited
#endif

#ifdef F4
#define RETURNED 0
#else
#define RETURNED (move == returned)
#endif

#ifdef F5
#define IMPORTING 0
#else
#define IMPORTING (move == importing)
#endif

#ifdef F6
#define STAYING (members & THEIRS)
#else
#define STAYING (members & THEIRS & ~removing)
#endif

#define SAY(step) printf(step); printf(" %d | members %d, adding %d, removing %d | voters %d, up %d\n", i, members, adding, removing, voters, up)

/* A new generation is a second cluster if an old voter can still run. */
inline begin() {
  assert((voters & disks & THEIRS) == 0);
  second = 1
}

inline remove() {
  assert((removing & THEIRS & ~retired) == 0);
  voters = voters & ~removing; learners = learners & ~removing; asked = asked & ~removing
}

active [N] proctype master() {
  byte i = OLD + _pid, j;
end:
  do
  :: d_step { !((up | ended) & ME) && (i == OLD || (up | ended) & BIT(i - 1)) -> up = up | ME; SAY("launch") }
  :: d_step { up & ME -> up = up & ~ME; disks = disks & ~ME; ended = ended | ME; SAY("terminate") }

  :: d_step { EMPTY && !record && !AWAITED -> SAY("create"); begin() }
  :: d_step { EMPTY && record && (members & ~GONE) == 0 && backup && !IMPORTING && !RETURNED -> SAY("restore"); assert(whole); begin() }

  :: d_step { EMPTY && record && members != 0 && !(members & ME) && IDLE && QUORUM && !RETURNED -> members = members | ME; adding = ME; SAY("list") }
  :: d_step { EMPTY && adding == ME && QUORUM && !RETURNED -> learners = learners | ME; disks = disks | ME; SAY("add") }
  :: d_step { (up & learners & ME) && adding == ME && !(asked & ME) -> asked = asked | ME; SAY("ask for promotion") }
  :: d_step { (asked & ME) && QUORUM -> voters = voters | ME; learners = learners & ~ME; asked = asked & ~ME; SAY("promote"); assert(!back) }
  :: d_step { (up & voters & ME) && adding == ME -> adding = 0; SAY("end the join") }
  :: d_step { (up & voters & ME) && QUORUM && !second && !backup -> backup = 1; whole = 1; SAY("back up") }

  :: d_step { (up & ME) && !second && QUORUM && removing == 0 && (adding & ~ended) == 0 && REMOVABLE ->
       for (j : 0 .. OLD + N - 1) { removing = ((REMOVABLE & BIT(j)) && (adding == 0 || adding == BIT(j)) -> BIT(j) : removing) };
       adding = 0; j = 0; SAY("begin a removal") }
  od
}

/* The operator and the masters both complete a recorded removal. */
active proctype removal() {
  byte i = 0;
end:
  do
  :: d_step { (removing & (voters | learners)) && QUORUM && (voters & ~removing) -> SAY("remove"); remove() }
  :: d_step { removing && !(removing & (voters | learners)) -> members = members & ~removing; removing = 0; SAY("end the removal") }
  od
}

active [OLD] proctype old() {
  byte i = _pid - N - 1;
end:
  do
  :: d_step { up & ME -> up = up & ~ME; SAY("the old instance ends") }
  :: d_step { disks & ~up & ME -> up = up | ME; SAY("its tool brings it back") }
  :: d_step { disks & ~up & ME -> disks = disks & ~ME; SAY("its volume is deleted") }
  od
}

/* Each step is one write, and the operator may stop after any. */
active proctype operator() {
  byte i, j;
end:
  do
  :: d_step { !awaited -> awaited = 1; SAY("pki import: the trace") }
  :: d_step { awaited && !keys -> keys = 1; SAY("pki import: the keys") }
  :: d_step { keys && !record && !second && QUORUM -> record = 1; members = voters; SAY("adopt") }

  :: d_step { record && IDLE && QUORUM && move != returned && (members & THEIRS) && (members & voters & ~THEIRS) ->
       removing = (members & 1 -> 1 : 2); retired = retired | removing; SAY("retire") }

  :: d_step { record && move == 0 && !second && STAYING -> move = returned; SAY("back: close") }
  :: d_step { move == returned && QUORUM && removing == 0 && (members & ~THEIRS) ->
       for (j : OLD .. OLD + N - 1) { removing = ((members & BIT(j)) && (adding == 0 || adding == BIT(j)) -> BIT(j) : removing) };
#ifdef F7
       members = members & ~adding; removing = removing & ~adding;
#endif
       adding = 0; j = 0; SAY("back: begin a removal") }
  :: d_step { move == returned && removing == 0 && (members & ~THEIRS) == 0 && !back ->
       back = 1; SAY("back: done"); assert((voters & ~THEIRS) == 0) }
  :: d_step { move == returned -> assert((members & THEIRS & ~removing) != 0) }

  /* The manual asks for old masters that never start again. */
  :: d_step { keys && !second && (disks & THEIRS) == 0 && (!record || move == imported) ->
       record = 1; move = importing; backup = 0; whole = 0; SAY("import: the record") }
  :: d_step { move == importing && !backup -> backup = 1; SAY("import: the upload") }
  :: d_step { move == importing && backup -> whole = 1; move = imported; SAY("import: read back") }
  od
}
