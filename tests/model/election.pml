/* A model of metadata/election/witnesses.h and metadata/election/election.h for the model checker spin: one partition on three brokers, in all orders of
 * events. test_election.py sets these parameters:
 *
 *   MIN_ISR   min.insync.replicas: 1 or 2
 *   RECORDS   the most that a log has: 1 or 2
 *   EPOCHS    the most leader epochs in which something is written or stored: 2 or 3
 *   FAULT     what happens to the disk of a broker before it restarts
 *   RULE      weir's rules, or simpler ones
 *   MOVES     1: reassignments remove and add replicas
 *   UPGRADE   1: brokers 0 and 1 begin on Kafka, which stores no epochs and compares no logs. Disks fail only after their upgrade
 *
 * A broker that is down just takes no step. A restart with an intact disk is the same step as being fenced.
 *
 * Left out: known damage within a log, compaction, retention, unclean elections, a single witness that has stopped cleanly, offline
 * directories, and a change of min.insync.replicas. A record is just its epoch, so no disk forges one under the epoch of another.
 * A manifest vouches for all of a log or none of it. No epoch journal is blocked, so no leader admits a successor without having stored its
 * epoch (broker/data/replica/replication.h). That leaves the same state as a bad disk that stores the epoch and is put back. */

#define KILLS        0 /* nothing */
#define SHORT_LOG    1 /* broker 0 loses any number of its last records */
#define WRONG_LOG    2 /* its log becomes any other: an earlier one, or one with damaged epochs */
#define WRONG_FILES  3 /* and independently of that, its stored epoch is put back to any earlier state, or lost */
#define POWER_CUT    4 /* every broker loses last records. Only what a witness has kept is demanded */
#define CUT_AND_LOST 5 /* and broker 0 loses its stored epoch */

#define CUTS_POWER (FAULT >= POWER_CUT)

#define WEIR            0
#define ANY_WITNESS     1  /* no log is looked at */
#define KEEP_BELOW_MARK 2  /* the same, but nobody truncates below its own high watermark */
#define LONGEST_LOG     3  /* forks are ignored */
#define NO_STORED_EPOCH 4  /* the epochs of the records decide at a fork */
#define UNTIED_EPOCH    5  /* a stored epoch counts for whatever log is beside it */
#define ALL_HAVE_A_SAY  6  /* also against a witness that comes from Kafka */
#define ONLY_WITNESSES  7  /* no other replica may lead */
#define HASTY_WITNESS   8  /* a replica becomes a witness by being elected */
#define ONE_WITNESS     9  /* one of several witnesses suffices after the timeout */
#define STALE_WITNESSES 10 /* a leader commits without a witness that has left the ISR */
#define STALE_REPORTS   11 /* a report outlives its broker epoch */
#define HASTY_MOVES     12 /* a reassignment removes a replica whatever the ISR is */
#define ONLY_OWN_EPOCH  13 /* a stored epoch counts for no other replica's log */
#define KAFKA_FOR_EVER  14 /* against a witness that comes from Kafka, not even a later epoch has a say */
#define TAIL_PROVES_EPOCH    15 /* a record proves its epoch although no manifest vouches for it */

#define NOBODY 3

/* A set of brokers has a bit for each. */
#define ONLY(i)     (1 << (i))
#define HAS(set, i) (((set) >> (i)) & 1)
#define COUNT(set)  (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define THOSE(f, x) (f(0, x) | f(1, x) << 1 | f(2, x) << 2)

/* A log has two bits for each record: its epoch, counted from 1. */
#define LENGTH(l)     (((l) > 0) + ((l) > 3))
#define FIRST(n, l)   ((l) & ((1 << 2 * (n)) - 1))
#define RECORD(n, l)  (((l) >> 2 * (n)) & 3)
#define EXTENDS(l, m) (FIRST(LENGTH(m), l) == (m))
#define LAST_EPOCH(l) ((l) > 3 -> (l) / 4 : (l))
#define COMMON(l, m)  ((l) == (m) -> LENGTH(l) : (l) % 4 == (m) % 4)
#define HOLDS(b, l)   EXTENDS(disk[b], l)

/* The brokers. Each stores the epoch that it follows, and which log it has had from that leader. */
byte disk[3], followed[3], followed_log[3], old_followed, old_followed_log;
byte from_kafka = 3 * UPGRADE, upgrade_epoch;
byte mark[3]; /* high watermarks, for KEEP_BELOW_MARK. A broker that restarts forgets its own */
byte was_in_sync = 7;
byte epoch;
bool has_recovered_tail; /* broker 0 has records that only its disk vouches for */
bool is_epoch_used, is_upgraded = !UPGRADE;

/* The controller. It may use a report long after it was made. */
byte replicas = 7, isr = 7, witnesses = 7, leader;
byte reported, report[3], reported_epoch[3], reported_log[3], reported_in_sync, reported_from_kafka;

/* What clients know. */
byte committed, promised;

/* Zero between two steps. */
byte i, offset, left, stored, weight, most, branch, target;

/* ---- the election ---- */

#define REACHES(b, n)   (LENGTH(report[b]) > (n))
#define IS_ON(b, r)     (RECORD(offset, report[b]) == (r))
#define UPGRADE_EPOCH   (RULE != ALL_HAVE_A_SAY && (left & witnesses & reported_from_kafka) -> \
                         (RULE == KAFKA_FOR_EVER -> EPOCHS + 1 : upgrade_epoch) : 0)
#define CONFIRMS(by, b) (RULE != NO_STORED_EPOCH && COMMON(reported_log[by], report[b]) > offset && \
                         (by == b || (RULE != ONLY_OWN_EPOCH && reported_epoch[by] >= UPGRADE_EPOCH)))

/* The timeout may pass at any moment, unless the only copy may be on the replica that is away. */
#define PRESENT (reported & witnesses)
#define ENOUGH  (!CUTS_POWER && (COUNT(PRESENT) >= 2 - (RULE == ONE_WITNESS) || (PRESENT == witnesses && FAULT == KILLS)))

inline make_report(b) {
    reported = reported | ONLY(b);
    reported_in_sync = reported_in_sync | (was_in_sync & ONLY(b));
    reported_from_kafka = reported_from_kafka | (from_kafka & ONLY(b));
    report[b] = disk[b];
    reported_log[b] = (RULE == UNTIED_EPOCH -> disk[b] : followed_log[b]);
    reported_epoch[b] = (reported_log[b] -> followed[b] : 0)
}

/* Rule 5 of broker/data/replica/followed_epoch.c. */
#define PROVES_LATER_EPOCH(b) (LAST_EPOCH(disk[b]) > (HAS(from_kafka, b) -> upgrade_epoch : followed[b]) && \
                               (b != 0 || !has_recovered_tail || RULE == TAIL_PROVES_EPOCH))

inline report_from_manifest(b) {
    make_report(b);
    reported_from_kafka = reported_from_kafka & ~ONLY(b); reported_log[b] = disk[b]; reported_epoch[b] = LAST_EPOCH(disk[b])
}

inline forget_report(b) {
    reported = reported & ~ONLY(b); reported_in_sync = reported_in_sync & reported; reported_from_kafka = reported_from_kafka & reported;
    report[b] = 0; reported_epoch[b] = 0; reported_log[b] = 0
}

inline elect(b) {
    leader = b; is_epoch_used = false;
    isr = isr | ONLY(b); witnesses = witnesses | (RULE == HASTY_WITNESS -> ONLY(b) : 0);
    was_in_sync = was_in_sync | (witnesses & ONLY(b));
    forget_report(0); forget_report(1); forget_report(2);
    printf("%d is elected\n", b)
}

/* Rules 4 and 5, for the logs that are `left`. All of them have a record at `offset`. */
inline choose_branch() {
    most = 0;
    for (i : 0 .. 2) {
        stored = 0;
        for (target : 0 .. 2) { stored = (CONFIRMS(target, i) && reported_epoch[target] > stored -> reported_epoch[target] : stored) }
        target = RECORD(offset, report[i]);
        target = THOSE(IS_ON, target) & left;
        weight = 16 * (COUNT(target & witnesses) >= 2) + 4 * stored + LAST_EPOCH(report[i]);
        if :: HAS(left, i) && (HAS(witnesses, i) || stored >= UPGRADE_EPOCH) && weight > most -> most = weight; branch = target :: else fi
    }
    left = (RULE == LONGEST_LOG -> left : branch)
}

/* Any of the best logs may lead, so the election takes place if that of `b` is one. */
inline compare_logs(b) {
    left = (RULE == ONLY_WITNESSES -> PRESENT : reported);
    for (offset : 0 .. RECORDS - 1) {
        if :: left & THOSE(REACHES, offset) -> left = left & THOSE(REACHES, offset); choose_branch() :: else fi
    }
    assert(left);
    if :: HAS(left, b) -> elect(b) :: else fi;
    i = 0; offset = 0; left = 0; stored = 0; weight = 0; most = 0; branch = 0; target = 0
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
    was_in_sync = (was_in_sync & witnesses) | isr
}

/* Only the epochs in which something is written or stored get a number. */
#define HAS_EPOCH (is_epoch_used || epoch < EPOCHS)

inline use_epoch() {
    epoch = epoch + !is_epoch_used; is_epoch_used = true
}

#define HAS_STORED(b)      (is_epoch_used && followed[b] == epoch)
#define OWES_EPOCH(b)      (disk[b] && !(HAS_STORED(b) && followed_log[b] == disk[b]) && (is_upgraded || b == 2))
#define ACKNOWLEDGES(b, l) (HOLDS(b, l) && !OWES_EPOCH(b))
#define AWAITED            (RULE == STALE_WITNESSES -> isr : isr | witnesses)
#define MAY_COMMIT(n)      (COUNT(isr) >= MIN_ISR && LENGTH(disk[leader]) >= n && \
                            (THOSE(ACKNOWLEDGES, FIRST(n, disk[leader])) & AWAITED) == AWAITED)

inline commit(n) {
    target = FIRST(n, disk[leader]);
    committed = (EXTENDS(committed, target) -> committed : target);
    promised = ((COUNT(isr) >= 2 || FAULT == KILLS) && n > LENGTH(promised) -> target : promised);
    for (i : 0 .. 2) { mark[i] = (RULE == KEEP_BELOW_MARK && HAS(AWAITED, i) && n > mark[i] -> n : mark[i]) }
    i = 0; target = 0; printf("%d commits %d records\n", leader, n)
}

inline add_record(b, r) {
    disk[b] = disk[b] + ((r) << 2 * LENGTH(disk[b]))
}

inline append(b, r) {
    add_record(b, r);
    followed_log[b] = (HAS_STORED(b) -> disk[b] : followed_log[b])
}

inline drop_last_record(b) {
    disk[b] = FIRST(LENGTH(disk[b]) - 1, disk[b]);
    has_recovered_tail = has_recovered_tail && disk[0]
}

inline truncate(b) {
    drop_last_record(b);
    followed_log[b] = FIRST(LENGTH(disk[b]), followed_log[b]);
    followed[b] = (followed_log[b] -> followed[b] : 0)
}

inline restart(b) {
    if :: RULE != STALE_REPORTS -> forget_report(b) :: else fi;
    leave_isr(b); was_in_sync = was_in_sync & ~ONLY(b); mark[b] = 0
}

inline invent(r) {
    restart(0); add_record(0, r); has_recovered_tail = true; printf("0 finds a record of epoch %d\n", r)
}

inline excuse_power_cut() {
    for (i : 1 .. RECORDS) {
        promised = (CUTS_POWER && !(THOSE(HOLDS, promised) & witnesses) -> FIRST(LENGTH(promised) - 1, promised) : promised)
    }
    i = 0
}

active [3] proctype broker() {
#define me _pid
#define LEADS         (leader == me)
#define FOLLOWS       (leader != NOBODY && HAS(replicas, me))
#define AGREES        EXTENDS(disk[leader], disk[me])
#define MAY_REPORT    (is_upgraded && isr == 0 && HAS(replicas & ~reported, me))
#define SUFFERS(f)    (FAULT >= f && !CUTS_POWER && me == 0 && is_upgraded)
#define MAY_INVENT(r) (SUFFERS(WRONG_LOG) && LENGTH(disk[0]) < RECORDS && LAST_EPOCH(disk[0]) <= r && r <= epoch)
    do
    :: d_step { LEADS && LENGTH(disk[me]) < RECORDS && HAS_EPOCH ->
           use_epoch(); append(me, epoch); printf("%d appends in epoch %d\n", me, epoch) }
    :: d_step { FOLLOWS && AGREES && OWES_EPOCH(me) && HAS_EPOCH ->
           use_epoch(); followed[me] = epoch; followed_log[me] = disk[me]; from_kafka = from_kafka & ~ONLY(me);
           has_recovered_tail = has_recovered_tail && me != 0; printf("%d stores epoch %d\n", me, epoch) }
    :: d_step { LEADS && MAY_COMMIT(1) -> commit(1) }
    :: d_step { LEADS && MAY_COMMIT(2) -> commit(2) }
    :: d_step { LEADS && !OWES_EPOCH(me) && witnesses != isr -> propose(isr); printf("%d proposes its ISR\n", me) }
    :: d_step { FOLLOWS && AGREES && disk[me] != disk[leader] ->
           append(me, RECORD(LENGTH(disk[me]), disk[leader])); printf("%d fetches\n", me) }
    :: d_step { FOLLOWS && !AGREES && LENGTH(disk[me]) > mark[me] -> truncate(me); printf("%d truncates\n", me) }
    :: d_step { FOLLOWS && AGREES && !HAS(isr, me) && !OWES_EPOCH(me) && !OWES_EPOCH(leader) &&
                LENGTH(disk[me]) >= COMMON(committed, disk[leader]) ->
           propose(isr | ONLY(me)); printf("%d joins the ISR\n", me) }

    /* Faults. No broker notices what happens to its disk. */
    :: d_step { HAS(isr, me) -> leave_isr(me); mark[me] = 0; printf("%d is fenced or restarts\n", me) }
    :: d_step { disk[me] && (SUFFERS(SHORT_LOG) || CUTS_POWER) ->
           restart(me); drop_last_record(me); excuse_power_cut(); printf("%d loses a record\n", me) }
    :: d_step { MAY_INVENT(1) -> invent(1) }
    :: d_step { MAY_INVENT(2) -> invent(2) }
    :: d_step { MAY_INVENT(3) -> invent(3) }
    :: d_step { FAULT == WRONG_FILES && me == 0 && followed_log[0] ->
           old_followed = followed[0]; old_followed_log = followed_log[0]; printf("0 has its stored epoch copied\n") }
    :: d_step { SUFFERS(WRONG_FILES) || (FAULT == CUT_AND_LOST && me == 0) ->
           restart(0); followed[0] = old_followed; followed_log[0] = old_followed_log; from_kafka = from_kafka & ~ONLY(0);
           printf("0 has its stored epoch put back\n") }
    :: d_step { SUFFERS(WRONG_FILES) ->
           restart(0); followed[0] = 0; followed_log[0] = 0; from_kafka = from_kafka | ONLY(0); printf("0 is put back to Kafka\n") }

    /* Elections. The controller doesn't know who is down. */
    :: d_step { (HAS(isr, me) && leader != me) || (!is_upgraded && isr == 0 && HAS(witnesses, me)) -> elect(me) }
    :: d_step { MAY_REPORT -> make_report(me); printf("%d reports\n", me) }
    :: d_step { MAY_REPORT && PROVES_LATER_EPOCH(me) -> report_from_manifest(me); printf("%d reports its manifest's epoch\n", me) }
    :: d_step { HAS(PRESENT, me) && (HAS(reported_in_sync, me) || RULE == ANY_WITNESS || RULE == KEEP_BELOW_MARK) -> elect(me) }
    :: d_step { HAS(reported, me) && (reported == replicas || ENOUGH) -> compare_logs(me) }

    /* Operators. */
    :: d_step { MOVES && replicas == 7 &&
                COUNT(isr & witnesses & ~ONLY(me)) >= (HAS(witnesses, me) && RULE != HASTY_MOVES -> MIN_ISR : 1) ->
           leave_isr(me); replicas = replicas & ~ONLY(me); witnesses = witnesses & replicas; was_in_sync = was_in_sync & replicas;
           disk[me] = 0; followed[me] = 0; followed_log[me] = 0; has_recovered_tail = has_recovered_tail && me != 0; printf("%d is removed\n", me) }
    :: d_step { !HAS(replicas, me) -> replicas = 7; printf("%d is added\n", me) }
    :: d_step { me == 0 && !is_upgraded && !(isr & from_kafka) ->
           is_upgraded = true; upgrade_epoch = epoch + !is_epoch_used; printf("0 and 1 are upgraded\n") }

    /* The promises: the records are on some disk, and the leader has them. */
    :: d_step { me == 0 ->
           assert(THOSE(HOLDS, promised));
           assert(RULE == KEEP_BELOW_MARK || leader == NOBODY || HOLDS(leader, promised)) }
    od
}
