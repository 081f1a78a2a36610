/* A model of metadata/witnesses.h and metadata/election.h for the model checker spin: one partition on three brokers, in all orders of
 * events. test_election.py sets these parameters:
 *
 *   MIN_ISR   min.insync.replicas: 1 or 2
 *   RECORDS   the most that a log has: 1 or 2
 *   FAULT     what happens to the log of a broker that is down
 *   RULE      weir's rule, or a simpler one
 *   MOVES     1: reassignments remove and add replicas
 *
 * Left out: damage within a log, damaged epochs, compaction, retention, unclean elections, a single witness that has stopped cleanly,
 * rule 9, two witnesses that outvote a third,
 * unverified logs, offline directories, a change of min.insync.replicas, and brokers or controllers of Kafka or weir 0.1.0. */

#define KILLS     0 /* nothing */
#define BAD_DISK  1 /* broker 0 loses any number of its last records, and doesn't know */
#define OLD_DISK  2 /* broker 0 is put back to an earlier state, and doesn't know */
#define POWER_CUT 3 /* every broker loses last records. Only what a witness has kept is demanded */

#define WEIR            0
#define ANY_WITNESS     1 /* no log is looked at */
#define KEEP_BELOW_MARK 2 /* the same, but nobody truncates below its own high watermark */
#define BEST_OF_ALL     3 /* all replicas are ranked, by the epochs of their records */
#define ONE_WITNESS     4 /* one of several witnesses suffices after the timeout */
#define STALE_WITNESSES 5 /* a leader commits without a witness that has left the ISR */
#define STALE_REPORTS   6 /* a report outlives its broker epoch */
#define ONLY_WITNESSES  7 /* no other replica may lead */
#define HASTY_MOVES     8 /* a reassignment removes a replica whatever the ISR is */
#define NO_STORED_EPOCH 9 /* old records commit although nothing on disk has the current epoch */

#define EPOCHS 3
#define NOBODY 3

/* A set of brokers has a bit for each. */
#define ONLY(i)     (1 << (i))
#define HAS(set, i) (((set) >> (i)) & 1)
#define COUNT(set)  (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))

/* A log has two bits for each record: its epoch, counted from 1. */
#define LENGTH(l)     (((l) > 0) + ((l) > 3))
#define FIRST(n, l)   ((l) % (1 << 2 * (n)))
#define EXTENDS(l, m) (FIRST(LENGTH(m), l) == (m))
#define LAST_EPOCH(l) ((l) > 3 -> (l) / 4 : (l))
#define COMMON(l, m)  ((l) == (m) -> LENGTH(l) : (l) % 4 == (m) % 4)
#define HOLDERS(l)    (EXTENDS(disk[0], l) | EXTENDS(disk[1], l) << 1 | EXTENDS(disk[2], l) << 2)

/* The brokers. */
byte disk[3], followed[3], old_disk, old_followed;
byte mark[3]; /* high watermarks. They are stored late, so a broker that goes down forgets its own */
byte up = 7, was_in_sync = 7;
byte epoch;
bool is_epoch_used;

/* The controller. It may use a report long after it was made. */
byte replicas = 7, isr = 7, witnesses = 7, leader;
byte reported, report[3], reported_followed[3], reported_in_sync;

/* What clients know. */
byte committed, promised;

/* Zero between two steps. */
byte i, best, winner, ranked, target;

#define LEADER_RUNS (leader != NOBODY && HAS(up, leader))
#define FOLLOWS(b)  (LEADER_RUNS && HAS(up & replicas, b))

/* ---- the election ---- */

#define RANK(a)        (LAST_EPOCH(report[a]) > reported_followed[a] -> LAST_EPOCH(report[a]) : reported_followed[a])
#define BETTER(a, b)   (!EXTENDS(report[b], report[a]) && (EXTENDS(report[a], report[b]) || RANK(a) > RANK(b)))
#define BEATS(b, a)    (!EXTENDS(report[b], report[a]) && BETTER(b, a))
#define OVERRULES(a, w) (BETTER(a, w) && !BEATS(0, a) && !BEATS(1, a) && !BEATS(2, a))
#define MAY_LEAD(a, w) (EXTENDS(report[a], report[w]) || (COUNT(ranked) == 1 && OVERRULES(a, w)))

/* The timeout may pass at any moment, unless the only copy may be on the replica that is away. */
#define PRESENT     (reported & witnesses)
#define MAY_TIME_OUT (RULE != BEST_OF_ALL && FAULT != POWER_CUT)
#define ENOUGH      (COUNT(PRESENT) >= 2 - (RULE == ONE_WITNESS) || (PRESENT == witnesses && FAULT == KILLS))

inline forget_report(b) {
    reported = reported & ~ONLY(b); reported_in_sync = reported_in_sync & ~ONLY(b); report[b] = 0; reported_followed[b] = 0
}

inline elect(b) {
    leader = b; is_epoch_used = false;
    isr = isr | ONLY(b); witnesses = witnesses | ONLY(b); was_in_sync = was_in_sync | (up & ONLY(b));
    forget_report(0); forget_report(1); forget_report(2);
    printf("%d is elected\n", b)
}

/* Of equal logs, that of the broker `first` wins. */
inline compare_logs(first) {
    ranked = (RULE == BEST_OF_ALL -> reported : PRESENT);
    best = first;
    for (i : 0 .. 2) { best = (HAS(ranked, i) && BETTER(i, best) -> i : best) }
    winner = best;
    for (i : 0 .. 2) { winner = (RULE != ONLY_WITNESSES && HAS(reported, i) && MAY_LEAD(i, best) && BETTER(i, winner) -> i : winner) }
    elect(winner);
    i = 0; best = 0; winner = 0; ranked = 0
}

/* ---- replication ---- */

inline leave_isr(b) {
    isr = isr & ~ONLY(b);
    is_epoch_used = is_epoch_used && leader != b;
    leader = (leader == b -> NOBODY : leader)
}

inline propose(members) {
    isr = members;
    witnesses = (COUNT(isr) >= MIN_ISR -> isr : witnesses | isr);
    was_in_sync = was_in_sync & witnesses
}

/* Only the epochs in which something is written or stored get a number. */
#define CURRENT_EPOCH (epoch + !is_epoch_used)
#define STORES_EPOCHS (RULE != BEST_OF_ALL && RULE != NO_STORED_EPOCH)
#define OWES_EPOCH(b) (STORES_EPOCHS && mark[b] < LENGTH(disk[b]) && followed[b] < CURRENT_EPOCH && \
                       (disk[b] >> 2 * mark[b]) % 4 < CURRENT_EPOCH - 1)
#define OWING         (OWES_EPOCH(0) | OWES_EPOCH(1) << 1 | OWES_EPOCH(2) << 2)
#define AWAITED       (RULE == STALE_WITNESSES -> isr : witnesses)
#define MAY_COMMIT(n) (COUNT(isr) >= MIN_ISR && LENGTH(disk[leader]) >= n && \
                       (HOLDERS(FIRST(n, disk[leader])) & up & AWAITED & ~OWING) == AWAITED)

inline commit(n) {
    target = FIRST(n, disk[leader]);
    committed = (EXTENDS(committed, target) -> committed : target);
    promised = ((COUNT(isr) >= 2 || FAULT == KILLS) && n > LENGTH(promised) -> target : promised);
    for (i : 0 .. 2) { mark[i] = (HAS(AWAITED, i) && n > mark[i] -> n : mark[i]) }
    i = 0; target = 0; printf("%d commits %d records\n", leader, n)
}

inline drop_last_record(b) {
    disk[b] = FIRST(LENGTH(disk[b]) - 1, disk[b]);
    mark[b] = (mark[b] > LENGTH(disk[b]) -> LENGTH(disk[b]) : mark[b])
}

inline excuse_power_cut() {
    for (i : 1 .. RECORDS) {
        promised = (FAULT == POWER_CUT && !(HOLDERS(promised) & witnesses) -> FIRST(LENGTH(promised) - 1, promised) : promised)
    }
    i = 0
}

active [3] proctype broker() {
#define me _pid
#define LEADS (leader == me && HAS(up, me))
    do
    :: d_step { LEADS && LENGTH(disk[me]) < RECORDS && (is_epoch_used || epoch < EPOCHS) ->
           epoch = epoch + !is_epoch_used; is_epoch_used = true;
           disk[me] = disk[me] + (epoch << 2 * LENGTH(disk[me])); printf("%d appends in epoch %d\n", me, epoch) }
    :: d_step { FOLLOWS(me) && EXTENDS(disk[leader], disk[me]) && OWES_EPOCH(me) && CURRENT_EPOCH <= EPOCHS ->
           epoch = CURRENT_EPOCH; is_epoch_used = true; followed[me] = epoch; printf("%d stores epoch %d\n", me, epoch) }
    :: d_step { LEADS && MAY_COMMIT(1) -> commit(1) }
    :: d_step { LEADS && MAY_COMMIT(2) -> commit(2) }
    :: d_step { LEADS && !OWES_EPOCH(me) && witnesses != isr -> propose(isr); printf("%d proposes its ISR\n", me) }
    :: d_step { FOLLOWS(me) && disk[me] != disk[leader] && EXTENDS(disk[leader], disk[me]) ->
           disk[me] = FIRST(LENGTH(disk[me]) + 1, disk[leader]); printf("%d fetches\n", me) }
    :: d_step { FOLLOWS(me) && !EXTENDS(disk[leader], disk[me]) && (RULE != KEEP_BELOW_MARK || LENGTH(disk[me]) > mark[me]) ->
           drop_last_record(me); printf("%d truncates\n", me) }
    :: d_step { FOLLOWS(me) && !HAS(isr, me) && !OWES_EPOCH(me) && !OWES_EPOCH(leader) && EXTENDS(disk[leader], disk[me]) &&
                LENGTH(disk[me]) >= COMMON(committed, disk[leader]) ->
           mark[me] = COMMON(committed, disk[leader]);
           was_in_sync = was_in_sync | ONLY(me); propose(isr | ONLY(me)); printf("%d joins the ISR\n", me) }

    /* Faults. */
    :: d_step { HAS(isr, me) -> leave_isr(me); printf("%d is fenced\n", me) }
    :: d_step { HAS(up, me) -> up = up & ~ONLY(me); was_in_sync = was_in_sync & up; mark[me] = 0; printf("%d goes down\n", me) }
    :: d_step { !HAS(up, me) && disk[me] && (FAULT == POWER_CUT || (FAULT == BAD_DISK && me == 0)) ->
           drop_last_record(me); excuse_power_cut(); printf("%d loses a record\n", me) }
    :: d_step { FAULT == OLD_DISK && me == 0 -> old_disk = disk[0]; old_followed = followed[0]; printf("0 is copied\n") }
    :: d_step { FAULT == OLD_DISK && me == 0 && !HAS(up, 0) ->
           disk[0] = old_disk; followed[0] = old_followed; printf("0 is put back\n") }
    :: d_step { !HAS(up, me) ->
           if :: RULE != STALE_REPORTS -> forget_report(me) :: else fi;
           leave_isr(me); up = up | ONLY(me); printf("%d registers\n", me) }

    /* Elections. The controller doesn't know who is down. */
    :: d_step { HAS(isr, me) && leader != me -> elect(me) }
    :: d_step { isr == 0 && HAS(up & replicas & ~reported, me) ->
           reported = reported | ONLY(me); reported_in_sync = reported_in_sync | (was_in_sync & ONLY(me));
           report[me] = disk[me]; reported_followed[me] = followed[me]; printf("%d reports\n", me) }
    :: d_step { HAS(PRESENT, me) && (HAS(reported_in_sync, me) || RULE == ANY_WITNESS || RULE == KEEP_BELOW_MARK) -> elect(me) }
    :: d_step { HAS(PRESENT, me) && !(PRESENT & reported_in_sync) && (reported == replicas || (MAY_TIME_OUT && ENOUGH)) ->
           compare_logs(me) }

    /* Reassignments. */
    :: d_step { MOVES && replicas == 7 && COUNT(isr & ~ONLY(me)) >= (HAS(witnesses, me) && RULE != HASTY_MOVES -> MIN_ISR : 1) ->
           leave_isr(me); replicas = replicas & ~ONLY(me); witnesses = witnesses & replicas; was_in_sync = was_in_sync & replicas;
           disk[me] = 0; mark[me] = 0; followed[me] = 0; printf("%d is removed\n", me) }
    :: d_step { !HAS(replicas, me) -> replicas = 7; printf("%d is added\n", me) }

    /* The promises: the records are on some disk, and a leader that runs has them. */
    :: d_step { me == 0 ->
           assert(HOLDERS(promised));
           assert(RULE == KEEP_BELOW_MARK || !LEADER_RUNS || EXTENDS(disk[leader], promised)) }
    od
}
