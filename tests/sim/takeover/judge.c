#include "judge.h"
#include "tests/sim/tally.h"
#include <stdio.h>

static bool could_be_elected(const struct judge *j, int candidate, int32_t epoch)
{
    const struct tree_batch *last = j->logs[candidate].last;
    uint32_t votes = 0;

    for (int i = 1; i <= j->kafka->n; i++)
        votes |= (uint32_t)kafka_grants_vote(&j->logs[i], candidate, epoch, last) << i;
    return (votes & last->voters) >> candidate & 1 && is_majority_of(votes, last->voters);
}

/* `b` is the first batch that weir has written after one of Kafka's. */
static void check_takeover(const struct judge *j, struct tree_batch *b)
{
    const struct kafka *k = j->kafka;

    tally_add(TALLY_takeover_elections, 1);
    tally_add(TALLY_takeover_with_an_uncommitted_tail, b->previous->end > k->tree->committed->end);
    tally_add(TALLY_takeover_with_uncommitted_voters, b->voters != k->tree->committed->voters);
    tally_add(TALLY_takeover_with_an_open_transaction, b->previous->in_transaction);
    for (int i = 1; i <= k->n; i++) {
        struct tree_batch *last = j->logs[i].last;

        SIM_CHECK(!k->v[i].io || !((b->voters & ~j->excused) >> i & 1) ||
                      j->started_at[i] >= j->started_at[b->leader],
                  "node %d takes over in epoch %d, while Kafka runs on node %d", b->leader, b->epoch, i);
        tally_add(TALLY_takeover_with_a_diverged_log,
                  !log_tree_contains(b, last) && !log_tree_contains(last, b));
        tally_add(TALLY_takeover_with_a_log_before_the_start, last->end < j->logs[b->leader].start);
    }
}

void judge_check_disks(struct judge *j)
{
    const struct kafka *k = j->kafka;
    struct log_tree *t = k->tree;
    int32_t epoch_max = 0;

    for (int i = 1; i <= k->n; i++)
        j->logs[i] = k->v[i].io ? k->v[i].log : log_tree_read_log(t, i, METADATA_LOG);
    for (int i = 0; i < t->batches.n; i++) {
        struct tree_batch *b = t->batches.v[i];

        /* An only voter's batches, after a power cut. */
        b->is_lost |=
            !b->written_by_kafka && b->voters == 1u << b->leader && b->epoch > j->logs[b->leader].last->epoch;
        if (!b->is_lost && b->epoch > epoch_max)
            epoch_max = b->epoch;
    }
    for (int i = 1; i <= k->n; i++) {
        SIM_CHECK(log_tree_contains(j->logs[i].last, t->committed) || !could_be_elected(j, i, INT32_MAX),
                  "Kafka could elect node %d, which lacks the committed offset %lld", i,
                  (long long)t->committed->end - 1);
        SIM_CHECK(j->logs[i].last->epoch == epoch_max || !could_be_elected(j, i, epoch_max),
                  "Kafka could elect node %d as a second leader of epoch %d", i, epoch_max);
    }
    for (; j->n_judged < t->batches.n; j->n_judged++) {
        struct tree_batch *b = t->batches.v[j->n_judged];

        SIM_CHECK(b->written_by_kafka || b->voters == b->previous->voters,
                  "weir changes the voters from %#x to %#x at offset %lld", b->previous->voters, b->voters,
                  (long long)b->previous->end);
        if (!b->written_by_kafka && b->previous->written_by_kafka)
            check_takeover(j, b);
        tally_add(TALLY_takeover_kafka_continues_weirs_log,
                  b->written_by_kafka && !b->previous->written_by_kafka && b->previous->end > 0);
    }
}

void judge_on_start(struct judge *j, int node)
{
    judge_check_disks(j);
    j->started_at[node] = sim_now(j->kafka->s);
    j->image_ends[node] = 0;
}

static void on_image(struct judge *j, int node, int64_t end, uint64_t hash)
{
    struct log_tree *t = j->kafka->tree;
    struct tree_batch *b = log_tree_prefix(log_tree_read_log(t, node, METADATA_LOG).last, end);
    bool is_new = end > t->committed->end;

    SIM_CHECK(end >= j->image_ends[node], "node %d goes back to the image before offset %lld", node,
              (long long)end);
    j->image_ends[node] = end;
    log_tree_commit(t, node, b);
    if (is_new)
        judge_check_disks(j);
    SIM_CHECK(b->end == end, "node %d shows an image before offset %lld, which its disk lacks", node,
              (long long)end);
    SIM_CHECK(b->image_hash == 0 || b->image_hash == hash,
              "node %d: its image before offset %lld differs from an earlier one", node, (long long)end);
    b->image_hash = hash;
}

void judge_on_line(void *judge, int node, struct slice line)
{
    char text[200];
    const char *at;
    long long offset;
    unsigned long long hash;

    snprintf(text, sizeof(text), "%.*s", STR(line));
    at = strstr(text, "] image of offset");
    if (at && sscanf(at, "] image of offset %lld, hash %llx", &offset, &hash) == 2)
        on_image(judge, node, offset + 1, hash);
}

void judge_on_path(void *judge, int node, const char *path)
{
    struct judge *j = judge;

    if (node <= j->kafka->n &&
        (strstr(path, ".log") || strstr(path, ".checkpoint") || strstr(path, "/quorum-state")))
        judge_check_disks(j);
}

void judge_check_stored(const struct judge *j, const char *marker)
{
    const struct tree_batch *b = j->kafka->tree->committed;

    while (b->previous && !memmem(b->bytes.p, b->bytes.len, marker, strlen(marker)))
        b = b->previous;
    SIM_CHECK(b->previous && b->markers != b->previous->markers, "%s was acknowledged, but hasn't committed",
              marker);
}

int64_t judge_check_read(const struct judge *j, uint64_t markers)
{
    const struct tree_batch *b = j->kafka->tree->committed;

    while (b->previous && b->markers != markers)
        b = b->previous;
    SIM_CHECK(b->markers == markers, "the broker shows other metadata than has committed");
    return b->end;
}
