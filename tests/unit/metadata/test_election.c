/* Which log wins when the ISR is empty (metadata/election/election.h). */
#include "metadata/election/election.h"
#include "tests/check.h"
#include <ctype.h>

static void add_epoch(struct summary_epoch *rows, int *n, int32_t epoch, int64_t start)
{
    if (*n == 0 || rows[*n - 1].epoch < epoch)
        rows[(*n)++] = (struct summary_epoch){epoch, start};
}

static void add_lost_records(struct log_summary *log, const char *epochs)
{
    for (int i = 0; isdigit(epochs[i]); i++) {
        log->followed_epoch = epochs[i] - '0';
        add_epoch(log->stored, &log->n_stored, log->followed_epoch, log->end + i);
    }
}

/* A replica is "log flags". The log has a character for each offset: its epoch, or '_' if it is deleted. The letters a, b, … are damaged
 * records of the epochs 1, 2, …, and '|' is the high watermark. The partition is in epoch 8.
 * Flags: Witness, Eligible, Running since it was in sync, Cleanly stopped, Durable, Unverified, from Kafka; Away, Loading, Offline.
 * N: it knows no epochs. F3: it has stored epoch 3, instead of that of its last record. The stored epoch covers nothing after a '?'.
 * Kafka has run up to epoch 7, or that of F. '>' marks where the log is cut: the rest is known only from its stored epochs. */
static struct contender parse_replica(const char *text, struct log_summary *log)
{
    struct contender c = {.is_witness = strchr(text, 'W'), .is_eligible = strchr(text, 'E')};
    bool is_covered = !strchr(text, 'K');

    *log = (struct log_summary){.leader_epoch = 8,
                                .verified = !strpbrk(text, "UK"),
                                .written_by_kafka = !is_covered,
                                .followed_epoch = is_covered ? 0 : 7,
                                .durable = strchr(text, 'D'),
                                .was_in_sync = strchr(text, 'R'),
                                .stopped_cleanly = strchr(text, 'C')};
    for (const char *at = text; *at && *at != ' ' && *at != '>' && !isupper(*at); at++) {
        const int32_t epoch = islower(*at) ? *at - 'a' + 1 : *at - '0';

        if (*at == '?') {
            is_covered = false;
            continue;
        }
        if (*at == '|' || *at == '_') {
            log->start += *at == '_';
            log->hw = log->end += *at == '_';
            continue;
        }
        add_epoch(log->epochs, &log->n_epochs, epoch, log->end);
        if (islower(*at) && (at == text || !islower(at[-1])))
            log->damage[log->n_damage++].first = log->end;
        if (islower(*at))
            log->damage[log->n_damage - 1].end = log->end + 1;
        log->end++;
        if (is_covered) {
            add_epoch(log->stored, &log->n_stored, epoch, log->end - 1);
            log->followed_epoch = epoch;
            log->followed_end = log->end;
        }
    }
    if (strchr(text, 'F'))
        log->followed_epoch = strchr(text, 'F')[1] - '0';
    if (!log->written_by_kafka)
        add_epoch(log->stored, &log->n_stored, log->followed_epoch, log->followed_end);
    if (strchr(text, '>'))
        add_lost_records(log, strchr(text, '>') + 1);
    if (strchr(text, 'N'))
        log->n_epochs = 0;
    log->damaged = log->n_damage > 0;
    c.state = strchr(text, 'A')   ? CONTENDER_AWAY
              : strchr(text, 'L') ? CONTENDER_LOADING
              : strchr(text, 'O') ? CONTENDER_OFFLINE
                                  : CONTENDER_REPORTED;
    c.log = c.state == CONTENDER_REPORTED ? log : NULL;
    return c;
}

/* Returns the outcome. Unless the election waits, the first replica must win, in whatever order they are. */
static enum election_outcome elect(const char *const replicas[3], struct log_election e)
{
    static const int ORDERS[][3] = {{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}};
    struct election_result result;
    struct log_summary logs[3];
    struct contender v[3];

    e.v = v;
    e.n = 3;
    for (int order = 0; order < 6; order++) {
        for (int i = 0; i < 3; i++) {
            v[i] = parse_replica(replicas[ORDERS[order][i]], &logs[i]);
            v[i].id = ORDERS[order][i];
        }
        result = election_decide(&e);
        CHECK_EQ(result.leader, result.outcome == ELECTION_WAITS ? -1 : 0);
    }
    return result.outcome;
}

static const struct {
    const char *replicas[3];
} WINNERS[] = {
    /* witnesses, and logs that extend theirs */
    {{"111 W", "11 W", "W"}},
    {{"12 W", "111 W", "1"}},
    {{"111 W", "11 W", "12"}},
    {{"1112", "111 W", "1 W"}},
    {{"12", "W", "111"}},
    {{"22 W", "2 W", "___111"}},
    /* ties */
    {{"11 W", "11", "1 W"}},
    {{"11", "1a W", "11 WU"}},
    {{"_1 W", "11 W", "11 W"}},
    /* empty logs */
    {{"___ W", "11", "W"}},
    {{"11 W", "___ WU", "1"}},
    {{"11 W", "1 W", "____"}},
    {{"111 WU", "___ WU", "1"}},
    {{"11", "111 WUN", "1"}},
    /* damage */
    {{"1a11 W", "111 W", "1"}},
    {{"11a1| W", "11 W", "1"}},
    {{"11|a1 W", "11 W", "1"}},
    {{"11|a1 WU", "11 W", "1"}},
    {{"1a11 W", "1a1 W", "1"}},
    {{"1aa1 W", "11 W", "1a1"}},
    /* wrong epochs, and disks that were put back */
    {{"?11333 WU", "1233 W", "123 W"}},
    {{"122 W", "1111?2", "12 W"}},
    {{"122 W", "11?22", "12 W"}},
    {{"1111 W", "1?2 W", "1"}},
    {{"1?2 W", "111 W", "12"}},
    {{"11 WU", "119 WU", "1"}},
    {{"111?2 W", "11 W", "1"}},
    {{"12 WU", "111 W", "1"}},
    {{"11 WF3", "122 W", "1"}},
    {{"11 WF3", "122", "1"}},
    {{"122", "11 WE", "1"}},
    {{"11 F3", "122 WE", "1"}},
    {{"12 W", "111?3", "1"}},
    {{"1 W", "1 F3", "2"}},
    {{"11 W", "1?22 U", "1"}},
    {{"11 WR", "122 W", "1"}},
    {{"111 W", "11 W", "2222 W"}},
    {{"122 W", "11 W", "1 W"}},
    {{"11 W", "1 WF3", "2 W"}},
    {{"111", "1?2 W", "1"}},
    {{"11", "1?222 W", "1"}},
    {{"12 W", "1?11 WF5", "1"}},
    {{"12 W", "111 WF9", "1"}},
    {{"12", "1 W", "1?11 W"}},
    /* an epoch that begins at different offsets: made up by a disk, or moved by compaction */
    {{"13 W", "1?133 F3", "1 W"}},
    {{"133 W", "1?133 WF3", "1"}},
    {{"1133 W", "133 WF4", "1"}},
    {{"1133 WK", "133 WK", "1"}},
    /* of two forks, the first is decided first */
    {{"1?5 W", "1?4 WF3", "222"}},
    /* the bad disk has lost its stored epoch, and the other witness its last records */
    {{"?12 W", "111", "1>2 W"}},
    {{"?11 W", "122", "1>13 W"}},
    {{"11", "?122 W", "1>13 W"}},
    {{"1223 W", "111 W", "1>1134"}},
    /* logs from Kafka */
    {{"12", "111 WKF1", "1"}},
    {{"12", "111 WKF2", "1"}},
    {{"11 WKF3", "122", "1"}},
    {{"12 WK", "111 WK", "1"}},
    {{"11 WK", "122", "1"}},
    {{"122", "11 WU", "1"}},
    {{"11 WK", "122 K", "1 WK"}},
    {{"12 WK", "111 WK", "1 K"}},
    {{"111 WK", "11 WK", "1222 WK"}},
    {{"11 W", "122 WK", "1"}},
    {{"122", "11 W", "1 WK"}},
};

/* When all replicas have reported, the best log leads at once. */
TEST_EACH(election, the_best_log_leads, WINNERS)
{
    CHECK_EQ(elect(row->replicas, (struct log_election){0}), ELECTION_CLEAN);
}

static const struct {
    const char *replicas[3];
    enum election_outcome before, after, on_request;
} WAITS[] = {
    {{"11 WR", "WA", "WL"}, ELECTION_CLEAN, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 W", "1 W", "O"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 W", "1 W", "WO"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 W", "1 W", "WA"}, ELECTION_WAITS, ELECTION_TIMED_OUT, ELECTION_TIMED_OUT},
    {{"11 W", "1 W", "WL"}, ELECTION_WAITS, ELECTION_WAITS, ELECTION_WAITS},
    {{"111 W", "1aaa| W", "1"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 WE", "11|a1 W", "1"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 WD", "11|a1 W", "1"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 W", "A", "A"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 W", "WO", "1"}, ELECTION_WAITS, ELECTION_CLEAN, ELECTION_CLEAN},
    {{"11 WE", "WA", "1"}, ELECTION_WAITS, ELECTION_WAITS, ELECTION_UNCLEAN},
    {{"11 WEC", "WA", "1"}, ELECTION_WAITS, ELECTION_TIMED_OUT, ELECTION_TIMED_OUT},
    {{"11 WECU", "WA", "1"}, ELECTION_WAITS, ELECTION_WAITS, ELECTION_UNCLEAN},
    {{"11 WC", "WA", "1"}, ELECTION_WAITS, ELECTION_WAITS, ELECTION_UNCLEAN},
    {{"2 W", "11 W", "WA"}, ELECTION_WAITS, ELECTION_TIMED_OUT, ELECTION_TIMED_OUT},
    {{"11", "WO", "1"}, ELECTION_WAITS, ELECTION_WAITS, ELECTION_UNCLEAN},
    {{"11", "", "1"}, ELECTION_UNCLEAN, ELECTION_UNCLEAN, ELECTION_UNCLEAN},
    {{"WO", "WO", "WA"}, ELECTION_WAITS, ELECTION_WAITS, ELECTION_WAITS},
};

/* Who must have reported before the timeout, after it, and for an unclean election. A topic's permission counts after the timeout. */
TEST_EACH(election, waits_for_enough_witnesses, WAITS)
{
    CHECK_EQ(elect(row->replicas, (struct log_election){0}), row->before);
    CHECK_EQ(elect(row->replicas, (struct log_election){.timed_out = true}), row->after);
    CHECK_EQ(elect(row->replicas, (struct log_election){.unclean = UNCLEAN_REQUESTED}), row->on_request);
    CHECK_EQ(elect(row->replicas, (struct log_election){.unclean = UNCLEAN_ALLOWED}), row->before);
    CHECK_EQ(elect(row->replicas, (struct log_election){.unclean = UNCLEAN_ALLOWED, .timed_out = true}),
             row->on_request);
}

static int64_t any_number(struct test_random *r)
{
    const int64_t n = (int64_t)test_random_below(r, 9);

    return n == 8 ? INT64_MAX : n == 7 ? INT64_MIN : n - 1;
}

/* An election ends with a leader, whatever numbers faulty nodes report. */
TEST(election, accepts_any_reports)
{
    struct test_random r;

    test_random_init(&r, 1);
    for (int round = 0; round < 20000; round++) {
        struct log_summary logs[3];
        struct contender v[3];

        for (int i = 0; i < 3; i++) {
            v[i] = parse_replica(test_random_below(&r, 2) ? "1b3 W" : "12", &logs[i]);
            logs[i].start = any_number(&r);
            logs[i].end = any_number(&r);
            logs[i].followed_epoch = (int32_t)any_number(&r);
            logs[i].followed_end = any_number(&r);
            logs[i].written_by_kafka = test_random_below(&r, 2);
            for (int j = 0; j < logs[i].n_epochs; j++) {
                logs[i].epochs[j].epoch = (int32_t)any_number(&r);
                logs[i].epochs[j].start = any_number(&r);
                logs[i].stored[j].start = any_number(&r);
            }
        }
        CHECK(election_decide(&(struct log_election){.v = v, .n = 3, .timed_out = true}).outcome !=
              ELECTION_WAITS);
    }
}

/* A witness that has kept running doesn't suffice if its damaged records would be given up while another witness is away. */
TEST(election, damaged_records_wait_for_a_second_witness)
{
    const struct log_election late = {.timed_out = true};

    CHECK_EQ(elect((const char *[]){"", "aaa| WR", "WA"}, late), ELECTION_WAITS);
    CHECK_EQ(elect((const char *[]){"111", "aaa| WR", "WA"}, late), ELECTION_TIMED_OUT);
}
