/* Rules 13 to 15 of docs/reference/lineage.md: a second store with the same contents, objects of a store that are older than the others, a
   failover, an old store that is dark, a replication that goes on, and the store's dates.
   lineage.pml has the membership in detail; here a cluster serves while any of its members lives. */

#ifndef N
#define N 3
#endif
#ifndef DISASTER
#define DISASTER 1      /* with 0, the old store answers, the replication ends, and no master reads the replica */
#endif
#define GAP 10
#define BIT(i) (1 << (i))

typedef Record { byte gen; bit creating; bit name; byte members; bit fenced };

Record rec[2];          /* of the original store, and of the copy */
Record older;           /* an earlier version of the original's */
bit fresh[2];           /* the record was written less than quietAfter ago */
byte saved[2];          /* the generation of the newest backup */
bit savedWrite[2];      /* that backup has the write */
bit savedBy[2];         /* the store on which the cluster ran that took it */
bit copied, wentBack, failedOver, written;
Record last;            /* the version of the copy's record that a replication has overwritten */
Record first;           /* the version that the failover wrote */
bit dark, overwritten;  /* the original store does not answer; its record was replicated after the failover */
byte heard;             /* instances that have read the failover in the replica */

byte up, young, ended;  /* instances; EC2 may not find a young one */
bit home[N];            /* the store that an instance reads */
byte gen[N];            /* the generation that it serves, or 0 */
bit has[N];             /* its data has the write */

#define S home[i]
#define R rec[home[i]]
#define SERVES(j) ((up & BIT(j)) && gen[j] > 0)
#define READS (S == 1 || !dark)
#define EMPTY ((up & BIT(i)) && gen[i] == 0 && READS && !NOTED)
#define MATES(j) (SERVES(j) && gen[j] == gen[i] && home[j] == S)

#if defined(C6) || defined(C7)
#define NOTED 0
#else
#define NOTED (heard & BIT(i))
#endif

#ifdef C8
#define MAY_PUT_BACK 0
#else
#define MAY_PUT_BACK ((up & BIT(i)) && S == 1 && R.name == 0 && last.gen > 0 && (R.fenced || gen[i] > GAP))
#endif

#ifdef C1
#define OWN (!R.fenced)
#else
#define OWN (!R.fenced && R.name == S)
#endif

#if defined(C2)
#define CURRENT (!(R.creating && saved[S] > 0))
#elif defined(C3)
#define CURRENT (saved[S] <= R.gen)
#else
#define CURRENT (saved[S] <= R.gen && !(R.creating && saved[S] > 0))
#endif

/* An instance that EC2 does not find counts as gone at once only if the record is old. */
#ifdef C4
#define GONE ((R.members & up & ~young) == 0)
#else
#define GONE ((R.members & up & ~(fresh[S] -> 0 : young)) == 0)
#endif

inline assign(to, from) {
  to.gen = from.gen; to.creating = from.creating; to.name = from.name; to.members = from.members; to.fenced = from.fenced
}

inline begin(isNew) {
  assert((R.members & up & ~BIT(i)) == 0);       /* no listed member lives */
  R.gen++; R.creating = isNew; R.name = S; R.members = BIT(i); fresh[S] = 1;
  gen[i] = R.gen;
  assert(has[i] >= savedWrite[S])                /* nothing that the backups have is lost */
}

#define SAY(step) printf(step); printf(" by %d | original g%d, backup g%d | copy g%d, backup g%d\n", i, rec[0].gen, saved[0], rec[1].gen, saved[1])

active [N] proctype master() {
  byte i = _pid, j;
end:
  do
  :: d_step { !((up | ended) & BIT(i)) && (i == 0 || (up | ended) & BIT(i - 1)) -> up = up | BIT(i); young = young | BIT(i); SAY("launch") }
  :: d_step { !((up | ended) & BIT(i)) && i > 0 && (up | ended) & BIT(i - 1) && copied ->
       up = up | BIT(i); young = young | BIT(i); home[i] = 1; SAY("launch on the copy") }
  :: d_step { up & BIT(i) -> up = up & ~BIT(i); young = young & ~BIT(i); ended = ended | BIT(i); heard = heard & ~BIT(i);
       gen[i] = 0; has[i] = 0; SAY("terminate") }

  :: d_step { EMPTY && R.gen == 0 && saved[S] == 0 -> SAY("create"); begin(1) }
  :: d_step { EMPTY && R.gen > 0 && R.gen % GAP < 3 && OWN && CURRENT && R.creating && GONE -> SAY("create again"); begin(1) }
  :: d_step { EMPTY && R.gen > 0 && R.gen % GAP < 3 && OWN && CURRENT && !R.creating && GONE && saved[S] > 0 ->
       has[i] = (saved[S] <= R.gen -> savedWrite[S] : 0); SAY("restore"); begin(0) }
  :: d_step { SERVES(i) && READS && R.creating && R.gen == gen[i] && R.members == BIT(i) && OWN -> R.creating = 0; fresh[S] = 1; SAY("confirm") }
  :: d_step { EMPTY && OWN && CURRENT && !R.creating && (R.members & up & ~BIT(i)) ->
       for (j : 0 .. N - 1) {
         if
         :: gen[i] == 0 && SERVES(j) && (R.members & BIT(j)) && gen[j] == R.gen ->
              SAY("join");
              assert(home[j] == S);              /* a member of the original never reads the copy */
              gen[i] = gen[j]; has[i] = has[j]; R.members = R.members | BIT(i); fresh[S] = 1
         :: else
         fi
       };
       j = 0 }
  :: d_step { SERVES(i) && READS && (R.fenced && S == 0 || gen[i] < R.gen) -> gen[i] = 0; has[i] = 0; SAY("halt") }

  :: d_step { DISASTER && (up & BIT(i)) && S == 0 && !(heard & BIT(i)) && failedOver && rec[1].name == 1 ->
       heard = heard | BIT(i); SAY("read the replica");
#ifdef C6
       gen[i] = (dark -> gen[i] : 0);
#else
       gen[i] = 0;
#endif
       has[i] = 0; rec[0].fenced = rec[0].fenced | !dark }
  :: d_step { SERVES(i) && (heard & BIT(i)) -> SAY("serve"); assert(false) }  /* no master serves beside a successor that it knows */
  :: d_step { MAY_PUT_BACK ->
#ifdef C9
       assign(R, first);
#else
       assign(R, last);
#endif
       fresh[1] = 1; SAY("put back");
       for (j : 0 .. N - 1) { assert(!SERVES(j) || home[j] == 0 || (R.members & BIT(j))) };  /* it lists all that serve */
       j = 0 }
  :: d_step { (up & BIT(i)) && S == 1 && failedOver && R.fenced && !MAY_PUT_BACK ->
       SAY("stay out"); assert(false) }          /* the fence never shuts a master out of the new store */

  :: d_step { SERVES(i) && !written && !R.creating && R.gen == gen[i] && !R.fenced ->
       written = 1;
       for (j : 0 .. N - 1) { has[j] = (MATES(j) -> 1 : has[j]) };
       j = 0; SAY("write") }
  :: d_step { SERVES(i) && READS && R.gen == gen[i] && (R.members & BIT(i)) && !R.creating && !R.fenced && saved[S] <= gen[i] && has[i] >= savedWrite[S] ->
       saved[S] = gen[i]; savedWrite[S] = has[i]; savedBy[S] = S; SAY("back up") }
  od
}

active proctype world() {
  byte i = N;
end:
  do
  :: d_step { young || fresh[0] || fresh[1] -> young = 0; fresh[0] = 0; fresh[1] = 0; SAY("time passes") }
  :: d_step { older.gen == 0 && rec[0].gen > 0 -> assign(older, rec[0]); SAY("a version is kept") }
  :: d_step { older.gen > 0 && !wentBack && !rec[0].fenced -> wentBack = 1; assign(rec[0], older); fresh[0] = 1; SAY("the record goes back") }

  :: d_step { !copied && rec[0].gen > 0 ->
       copied = 1; assign(rec[1], rec[0]); fresh[1] = 1; saved[1] = saved[0]; savedWrite[1] = savedWrite[0]; SAY("copy") }
  :: d_step { copied && saved[0] > 0 && saved[0] >= saved[1] && (saved[0] > saved[1] || savedWrite[0] != savedWrite[1]) ->
       SAY("a backup is replicated");
       assert(!savedBy[1]);                      /* it never displaces one that was taken after the failover */
       saved[1] = saved[0]; savedWrite[1] = savedWrite[0] }

  :: d_step { copied && !failedOver && saved[1] > 0 ->
       failedOver = 1;
#ifdef C5
       rec[1].gen = (saved[1] > rec[1].gen -> saved[1] : rec[1].gen);
#else
       rec[1].gen = (saved[1] > rec[1].gen -> saved[1] : rec[1].gen) + GAP;
#endif
       rec[1].creating = 0; rec[1].name = 1; rec[1].members = 0; fresh[1] = 1; dark = DISASTER;
#ifdef C9
       assign(first, rec[1]);
#endif
       SAY("failover") }
  :: d_step { dark -> dark = 0; SAY("the old store answers") }
  :: d_step { DISASTER && failedOver && !dark && !overwritten ->
       overwritten = 1; assign(last, rec[1]); assign(rec[1], rec[0]); fresh[1] = 1; SAY("the record is replicated") }
  :: d_step { failedOver && !dark && !rec[0].fenced -> rec[0].fenced = 1; SAY("fence") }
  od
}
