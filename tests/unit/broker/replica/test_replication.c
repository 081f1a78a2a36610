/* Role, high watermark and ISR of one partition, by events alone (broker/replica/replication.h). */
#include "broker/replica/replication.h"
#include "tests/check.h"

enum { SELF = 1, LAG_MS = 30000, EPOCH = 100 };

struct small {
    struct heap *heap;
    struct replication r;
    struct replica replicas[2];
    struct replication_state state;
    int64_t now_ms;
};

static void image(struct small *w)
{
    w->state.partition_epoch++;
    (void)replication_adopt(&w->r, w->heap, &w->state, w->now_ms);
}

/* Broker 1 leads in epoch 5 with brokers 2 and 3, all in sync; the log ends at 10. */
static void small_init(struct small *w)
{
    *w = (struct small){.heap = heap_new(true)};
    for (int i = 0; i < 2; i++)
        w->replicas[i] =
            (struct replica){.id = 2 + i, .in_isr = true, .active = true, .image_epoch = EPOCH + i};
    w->state = (struct replication_state){.leader = SELF,
                                          .leader_epoch = 5,
                                          .min_isr = 2,
                                          .log_end = 10,
                                          .is_replica = true,
                                          .n = 2,
                                          .replicas = w->replicas};
    replication_init(&w->r, SELF, 10, 0, LAG_MS);
    image(w);
}

static void small_drop(struct small *w)
{
    replication_drop(&w->r, w->heap);
    heap_drop(w->heap);
}

/* A follower has everything below `offset`. */
static void fetches(struct small *w, int32_t id, int64_t offset)
{
    struct replica *f = replication_follower(&w->r, id);

    (void)replication_fetched(&w->r, f, f->image_epoch, 0, offset, w->now_ms);
}

static void log_ends(struct small *w, int64_t end)
{
    w->state.log_end = end;
    (void)replication_ends(&w->r, end, w->now_ms);
}

/* The proposed ISR as digits, this broker first; "" if none is proposed. */
static const char *proposal(struct small *w, char text[8])
{
    char *at = text;

    if (replication_propose(&w->r, w->now_ms)) {
        *at++ = '1';
        for (int i = 0; i < w->r.n; i++)
            if (w->r.followers[i].proposed)
                *at++ = (char)('0' + w->r.followers[i].id);
    }
    *at = 0;
    return text;
}

static void isr_decided(struct small *w)
{
    for (int i = 0; i < w->r.n; i++)
        w->replicas[i].in_isr = w->r.followers[i].proposed;
    image(w);
}

/* What the high watermark has passed is on every replica of the ISR. */
TEST(replication, the_high_watermark_is_what_all_in_sync_have)
{
    struct small w;

    small_init(&w);
    CHECK_EQ(w.r.hw, 0);
    fetches(&w, 2, 10);
    CHECK_EQ(w.r.hw, 0);
    fetches(&w, 3, 7);
    CHECK_EQ(w.r.hw, 7);
    log_ends(&w, 20);
    fetches(&w, 3, 20);
    CHECK_EQ(w.r.hw, 10);
    fetches(&w, 2, 15);
    CHECK_EQ(w.r.hw, 15);
    small_drop(&w);
}

/* A lagging follower holds the high watermark until the controller has taken it out of the ISR. */
TEST(replication, a_laggard_counts_until_it_has_left_the_isr)
{
    struct small w;
    char text[8];

    small_init(&w);
    fetches(&w, 2, 10);
    CHECK_STR(proposal(&w, text), "");
    w.now_ms = LAG_MS + 1;
    log_ends(&w, 12);
    fetches(&w, 2, 12);
    CHECK_STR(proposal(&w, text), "12");
    CHECK_STR(proposal(&w, text), ""); /* one at a time */
    CHECK_EQ(w.r.hw, 0);
    isr_decided(&w);
    CHECK_EQ(w.r.hw, 12);
    small_drop(&w);
}

/* One that fetches all the time but is always a few records behind is in sync. */
TEST(replication, one_fetch_behind_is_in_sync)
{
    struct small w;
    char text[8];

    small_init(&w);
    for (int i = 0; i < 100; i++) {
        log_ends(&w, 10 + 10 * (i + 1));
        fetches(&w, 2, 10 + 10 * i);
        fetches(&w, 3, 10 + 10 * i);
        w.now_ms += LAG_MS / 10;
        CHECK_STR(proposal(&w, text), "");
    }
    small_drop(&w);
}

/* The high watermark waits for a proposed member before the controller has decided, for it may have by now. */
TEST(replication, a_proposed_member_counts)
{
    struct small w;
    char text[8];

    small_init(&w);
    w.replicas[1].in_isr = false;
    image(&w);
    fetches(&w, 2, 10);
    CHECK_EQ(w.r.hw, 10);
    fetches(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "123");
    log_ends(&w, 15);
    w.now_ms += 2 * LAG_MS;
    fetches(&w, 2, 15);
    CHECK_EQ(w.r.hw, 10);
    replication_refused(&w.r);
    fetches(&w, 2, 15);
    CHECK_EQ(w.r.hw, 15);
    small_drop(&w);
}

/* Who joins the ISR has all that is committed and all that the leader had when it took over, and is the process that fetched. */
TEST(replication, who_joins_has_everything)
{
    struct small w;
    char text[8];

    small_init(&w);
    w.replicas[0].in_isr = w.replicas[1].in_isr = false;
    w.state.min_isr = 1;
    image(&w);
    CHECK_EQ(w.r.hw, 10);
    fetches(&w, 2, 9);
    CHECK_STR(proposal(&w, text), "");
    fetches(&w, 2, 10);
    w.replicas[0].image_epoch++; /* it began again after that fetch */
    image(&w);
    CHECK_STR(proposal(&w, text), "");
    fetches(&w, 2, 10);
    w.replicas[0].active = false;
    image(&w);
    CHECK_STR(proposal(&w, text), "");
    w.replicas[0].active = true;
    image(&w);
    CHECK_STR(proposal(&w, text), "12");
    small_drop(&w);
}

/* With fewer in sync than min.insync.replicas nothing more is committed. */
TEST(replication, below_the_minimum_nothing_commits)
{
    struct small w;

    small_init(&w);
    w.replicas[0].in_isr = w.replicas[1].in_isr = false;
    image(&w);
    CHECK(!replication_enough(&w.r));
    CHECK_EQ(w.r.hw, 0);
    w.state.min_isr = 5; /* never more than there are replicas */
    w.replicas[0].in_isr = w.replicas[1].in_isr = true;
    image(&w);
    CHECK(replication_enough(&w.r));
    small_drop(&w);
}

/* A new leader knows nothing of the others: what they had under the one before counts for nothing. */
TEST(replication, a_new_epoch_begins_without_knowledge)
{
    struct small w;

    small_init(&w);
    fetches(&w, 2, 10);
    fetches(&w, 3, 10);
    log_ends(&w, 12);
    w.state.leader_epoch++;
    image(&w);
    CHECK_EQ(w.r.epoch_start, 12);
    CHECK_EQ(w.r.hw, 10);
    fetches(&w, 2, 12);
    CHECK_EQ(w.r.hw, 10);
    fetches(&w, 3, 12);
    CHECK_EQ(w.r.hw, 12);
    small_drop(&w);
}

/* A follower believes the leader's high watermark as far as its own log reaches. */
TEST(replication, a_follower_commits_what_it_has)
{
    struct small w;

    small_init(&w);
    w.state.leader = 2;
    w.state.leader_epoch++;
    image(&w);
    CHECK(replication_followed(&w.r, 50));
    CHECK_EQ(w.r.hw, 10);
    CHECK(!replication_followed(&w.r, 5));
    (void)replication_ends(&w.r, 8, 0);
    CHECK_EQ(w.r.hw, 8);
    small_drop(&w);
}

/* An image that is older than what is known changes nothing. */
TEST(replication, an_older_state_is_ignored)
{
    struct small w;

    small_init(&w);
    w.state.partition_epoch -= 2;
    w.state.leader = 2;
    w.state.leader_epoch--;
    CHECK(!replication_adopt(&w.r, w.heap, &w.state, 0));
    CHECK(w.r.role == ROLE_LEADER && w.r.leader_epoch == 5);
    small_drop(&w);
}
