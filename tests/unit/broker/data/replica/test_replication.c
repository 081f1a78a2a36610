/* Tests role, high watermark and ISR of one partition without any I/O (broker/data/replica/replication.h). */
#include "broker/data/replica/replication.h"
#include "tests/check.h"

enum { SELF = 1, LAG_MS = 30000, EPOCH = 100 };

struct fixture {
    struct heap *heap;
    struct replication r;
    struct replica replicas[2];
    struct replication_state state;
    int64_t now_ms;
};

static void apply_image(struct fixture *w)
{
    w->state.partition_epoch++;
    (void)replication_apply_state(&w->r, w->heap, &w->state, w->now_ms);
}

/* Broker 1 leads in epoch 5 with brokers 2 and 3, all in sync; the log ends at 10. */
static void fixture_init(struct fixture *w)
{
    *w = (struct fixture){.heap = heap_new(true)};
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
    apply_image(w);
}

static void fixture_drop(struct fixture *w)
{
    replication_drop(&w->r, w->heap);
    heap_drop(w->heap);
}

/* Follower `id` fetches from `offset`, so it has all records below it. */
static void follower_fetch(struct fixture *w, int32_t id, int64_t offset)
{
    struct replica *f = replication_follower(&w->r, id);

    (void)replication_on_follower_fetch(&w->r, f, f->image_epoch, 0, offset, w->now_ms);
}

static void set_log_end(struct fixture *w, int64_t end)
{
    w->state.log_end = end;
    (void)replication_set_log_end(&w->r, end, w->now_ms);
}

/* The proposed ISR as digits, this broker first; "" if none is proposed. */
static const char *proposal(struct fixture *w, char text[8])
{
    char *at = text;

    if (replication_propose_isr(&w->r, w->now_ms)) {
        *at++ = '1';
        for (int i = 0; i < w->r.n; i++)
            if (w->r.followers[i].proposed)
                *at++ = (char)('0' + w->r.followers[i].id);
    }
    *at = 0;
    return text;
}

static void isr_decided(struct fixture *w)
{
    for (int i = 0; i < w->r.n; i++)
        w->replicas[i].in_isr = w->r.followers[i].proposed;
    apply_image(w);
}

/* The high watermark is the lowest log end offset among the replicas in the ISR. */
TEST(replication, the_high_watermark_is_the_lowest_end_in_the_isr)
{
    struct fixture w;

    fixture_init(&w);
    CHECK_EQ(w.r.hw, 0);
    follower_fetch(&w, 2, 10);
    CHECK_EQ(w.r.hw, 0);
    follower_fetch(&w, 3, 7);
    CHECK_EQ(w.r.hw, 7);
    set_log_end(&w, 20);
    follower_fetch(&w, 3, 20);
    CHECK_EQ(w.r.hw, 10);
    follower_fetch(&w, 2, 15);
    CHECK_EQ(w.r.hw, 15);
    fixture_drop(&w);
}

/* A lagging follower holds back the high watermark until the controller has taken it out of the ISR. */
TEST(replication, a_lagging_follower_holds_back_the_high_watermark)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    follower_fetch(&w, 2, 10);
    CHECK_STR(proposal(&w, text), "");
    w.now_ms = LAG_MS + 1;
    set_log_end(&w, 12);
    follower_fetch(&w, 2, 12);
    CHECK_STR(proposal(&w, text), "12");
    CHECK_STR(proposal(&w, text), ""); /* one at a time */
    CHECK_EQ(w.r.hw, 0);
    isr_decided(&w);
    CHECK_EQ(w.r.hw, 12);
    fixture_drop(&w);
}

/* A follower that keeps fetching, but is always one fetch behind the leader, stays in the ISR. */
TEST(replication, one_fetch_behind_is_in_sync)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    for (int i = 0; i < 100; i++) {
        set_log_end(&w, 10 + 10 * (i + 1));
        follower_fetch(&w, 2, 10 + 10 * i);
        follower_fetch(&w, 3, 10 + 10 * i);
        w.now_ms += LAG_MS / 10;
        CHECK_STR(proposal(&w, text), "");
    }
    fixture_drop(&w);
}

/* The high watermark waits for a follower that was proposed for the ISR, because the controller may already have accepted it. */
TEST(replication, the_high_watermark_waits_for_a_proposed_isr_member)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.replicas[1].in_isr = false;
    apply_image(&w);
    follower_fetch(&w, 2, 10);
    CHECK_EQ(w.r.hw, 10);
    follower_fetch(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "123");
    set_log_end(&w, 15);
    w.now_ms += 2 * LAG_MS;
    follower_fetch(&w, 2, 15);
    CHECK_EQ(w.r.hw, 10);
    replication_on_proposal_refused(&w.r, w.now_ms);
    follower_fetch(&w, 2, 15);
    CHECK_EQ(w.r.hw, 15);
    fixture_drop(&w);
}

/* Broker 3 was caught up, and the controller has removed it. */
static void fixture_init_with_removed_follower(struct fixture *w)
{
    fixture_init(w);
    follower_fetch(w, 2, 10);
    follower_fetch(w, 3, 10);
    w->replicas[1].in_isr = false;
    apply_image(w);
}

/* One record is appended. Broker 2 fetches it, while broker 3 stays one fetch behind. */
static void append_under_load(struct fixture *w)
{
    set_log_end(w, w->r.end + 1);
    follower_fetch(w, 2, w->r.end);
    follower_fetch(w, 3, w->r.end - 1);
}

/* A follower that the controller has removed doesn't hold back the high watermark, and isn't proposed before it has fetched again. */
TEST(replication, a_removed_follower_does_not_hold_back_the_high_watermark)
{
    struct fixture w;
    char text[8];

    fixture_init_with_removed_follower(&w);
    CHECK_STR(proposal(&w, text), "");
    for (int i = 0; i < 3; i++) {
        append_under_load(&w);
        CHECK_EQ(w.r.hw, w.r.end);
    }
    fixture_drop(&w);
}

/* A follower that restarts with a full disk stays where it was. That its last process had caught up doesn't hold back the high watermark. */
TEST(replication, a_restarted_follower_has_to_catch_up_again)
{
    struct fixture w;

    fixture_init_with_removed_follower(&w);
    set_log_end(&w, 11);
    w.replicas[1].image_epoch += 10;
    apply_image(&w);
    follower_fetch(&w, 3, 10);
    follower_fetch(&w, 2, 11);
    CHECK_EQ(w.r.hw, 11);
    fixture_drop(&w);
}

/* A follower that was fenced may come back overloaded. That it had caught up before doesn't hold back the high watermark. */
TEST(replication, a_fenced_follower_has_to_catch_up_again)
{
    struct fixture w;

    fixture_init(&w);
    follower_fetch(&w, 2, 10);
    follower_fetch(&w, 3, 10);
    w.replicas[1].in_isr = w.replicas[1].active = false;
    apply_image(&w);
    set_log_end(&w, 11);
    w.replicas[1].active = true;
    apply_image(&w);
    follower_fetch(&w, 3, 10);
    follower_fetch(&w, 2, 11);
    CHECK_EQ(w.r.hw, 11);
    fixture_drop(&w);
}

/* Returns how long the removed follower stays one fetch behind before the high watermark waits for it, so that it can be proposed. */
static int64_t ms_until_proposed(int64_t ms_between_fetches)
{
    struct fixture w;
    char text[8];
    int64_t waited_ms = 0;

    fixture_init_with_removed_follower(&w);
    for (; !*proposal(&w, text) && waited_ms < 100 * LAG_MS; waited_ms += ms_between_fetches) {
        w.now_ms += ms_between_fetches;
        append_under_load(&w);
    }
    CHECK_STR(text, "123");
    fixture_drop(&w);
    return waited_ms;
}

/* A follower that was about to join the ISR, and has stalled, doesn't keep a leader that hands over from committing its last records. */
TEST(replication, a_handover_waits_for_no_follower_outside_the_isr)
{
    struct fixture w;

    fixture_init(&w);
    w.replicas[1].in_isr = false;
    w.state.leader_epoch++;
    w.replicas[1].image_epoch++;
    apply_image(&w);
    w.now_ms += LAG_MS;
    follower_fetch(&w, 3, 10);
    set_log_end(&w, 20);
    follower_fetch(&w, 2, 20);
    CHECK_EQ(w.r.hw, 10);
    replication_begin_handover(&w.r);
    set_log_end(&w, 20);
    CHECK(replication_is_drained(&w.r, 20, 0));
    fixture_drop(&w);
}

/* A removed follower that is quick again can soon join a busy leader. */
TEST(replication, a_removed_follower_can_join_a_busy_leader_later)
{
    CHECK(ms_until_proposed(10) < 5000);
}

/* A removed follower whose disk takes seconds holds up the writes for less than a tenth of the time. */
TEST(replication, a_slow_follower_seldom_holds_back_the_high_watermark)
{
    CHECK(ms_until_proposed(5000) > 10 * 5000);
}

/* With log.durable and slow syncs, a healthy follower needs two seconds for each fetch. It is back in the ISR within a minute. */
TEST(replication, a_slow_follower_joins_a_busy_leader_within_a_minute)
{
    CHECK(ms_until_proposed(2000) < 60000);
}

/* A refused follower is proposed less and less often, and holds back nothing in between. */
TEST(replication, a_refused_follower_is_proposed_after_a_growing_back_off)
{
    struct fixture w;
    char text[8];
    int proposals = 0;

    fixture_init_with_removed_follower(&w);
    for (; w.now_ms < 2 * LAG_MS; w.now_ms += 100) {
        follower_fetch(&w, 3, w.r.end);
        if (*proposal(&w, text)) {
            CHECK_EQ(replication_repeats_proposal(&w.r), proposals++ > 0);
            replication_on_proposal_refused(&w.r, w.now_ms);
        }
        set_log_end(&w, w.r.end + 1);
        follower_fetch(&w, 2, w.r.end);
        CHECK_EQ(w.r.hw, w.r.end);
    }
    CHECK(proposals > 10 && proposals < 20);
    fixture_drop(&w);
}

/* When the ISR changes, a refused follower is proposed again at once: min.insync.replicas may need it now. */
TEST(replication, a_change_of_the_isr_ends_the_back_off)
{
    struct fixture w;
    char text[8];

    fixture_init_with_removed_follower(&w);
    follower_fetch(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "123");
    replication_on_proposal_refused(&w.r, w.now_ms);
    follower_fetch(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "");
    w.replicas[0].in_isr = false;
    apply_image(&w);
    CHECK_STR(proposal(&w, text), "13");
    fixture_drop(&w);
}

/* A follower joins the ISR only if it has reached the high watermark, isn't fenced, and hasn't restarted since its last fetch. */
TEST(replication, only_a_caught_up_follower_joins_the_isr)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.replicas[0].in_isr = w.replicas[1].in_isr = false;
    w.state.min_isr = 1;
    apply_image(&w);
    CHECK_EQ(w.r.hw, 10);
    follower_fetch(&w, 2, 9);
    CHECK_STR(proposal(&w, text), "");
    follower_fetch(&w, 2, 10);
    w.replicas[0].image_epoch++; /* it has restarted since that fetch */
    apply_image(&w);
    CHECK_STR(proposal(&w, text), "");
    follower_fetch(&w, 2, 10);
    w.replicas[0].active = false;
    apply_image(&w);
    CHECK_STR(proposal(&w, text), "");
    w.replicas[0].active = true;
    apply_image(&w);
    CHECK_STR(proposal(&w, text), "12");
    fixture_drop(&w);
}

/* While the ISR is smaller than min.insync.replicas, the high watermark doesn't advance. */
TEST(replication, below_the_minimum_nothing_commits)
{
    struct fixture w;

    fixture_init(&w);
    w.replicas[0].in_isr = w.replicas[1].in_isr = false;
    apply_image(&w);
    CHECK(!replication_enough(&w.r));
    CHECK_EQ(w.r.hw, 0);
    w.state.min_isr = 5; /* never more than there are replicas */
    w.replicas[0].in_isr = w.replicas[1].in_isr = true;
    apply_image(&w);
    CHECK(replication_enough(&w.r));
    fixture_drop(&w);
}

/* In a new leader epoch, the leader forgets its followers' offsets. The high watermark waits until all have fetched again. */
TEST(replication, a_new_epoch_forgets_the_followers_offsets)
{
    struct fixture w;

    fixture_init(&w);
    follower_fetch(&w, 2, 10);
    follower_fetch(&w, 3, 10);
    set_log_end(&w, 12);
    w.state.leader_epoch++;
    apply_image(&w);
    CHECK_EQ(w.r.epoch_start, 12);
    CHECK_EQ(w.r.hw, 10);
    follower_fetch(&w, 2, 12);
    CHECK_EQ(w.r.hw, 10);
    follower_fetch(&w, 3, 12);
    CHECK_EQ(w.r.hw, 12);
    fixture_drop(&w);
}

/* A follower adopts the leader's high watermark, but only up to the end of its own log. */
TEST(replication, a_follower_caps_the_high_watermark_at_its_log_end)
{
    struct fixture w;

    fixture_init(&w);
    w.state.leader = 2;
    w.state.leader_epoch++;
    apply_image(&w);
    CHECK(replication_follow_leader_hw(&w.r, 50));
    CHECK_EQ(w.r.hw, 10);
    CHECK(!replication_follow_leader_hw(&w.r, 5));
    (void)replication_set_log_end(&w.r, 8, 0);
    CHECK_EQ(w.r.hw, 8);
    fixture_drop(&w);
}

/* A leader that receives partition metadata with an older leader epoch and partition epoch ignores it and remains the leader. */
TEST(replication, partition_state_with_older_epochs_is_ignored)
{
    struct fixture w;

    fixture_init(&w);
    w.state.partition_epoch -= 2;
    w.state.leader = 2;
    w.state.leader_epoch--;
    CHECK(!replication_apply_state(&w.r, w.heap, &w.state, 0));
    CHECK(w.r.role == ROLE_LEADER && w.r.leader_epoch == 5);
    fixture_drop(&w);
}

/* A leader commits alone only if no follower is in sync or about to be, and min.insync.replicas allows it. */
TEST(replication, commits_alone_only_without_followers)
{
    struct fixture w;

    fixture_init(&w);
    CHECK(!replication_commits_alone(&w.r, w.now_ms));
    w.replicas[0].in_isr = w.replicas[1].in_isr = false;
    apply_image(&w);
    CHECK(!replication_commits_alone(&w.r, w.now_ms));
    w.state.min_isr = 1;
    w.state.leader_epoch++;
    apply_image(&w);
    CHECK(replication_commits_alone(&w.r, w.now_ms));
    follower_fetch(&w, 2, 10);
    CHECK(!replication_commits_alone(&w.r, w.now_ms));
    fixture_drop(&w);
}

/* A leader that owes its epoch neither commits nor releases a witness. */
TEST(replication, a_leader_stores_its_epoch_before_it_goes_on)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.state.owes_epoch = true;
    w.replicas[1] = (struct replica){.id = 3, .witness = true};
    apply_image(&w);
    follower_fetch(&w, 2, 10);
    follower_fetch(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "");
    CHECK_EQ(w.r.hw, 0);
    replication_on_epoch_stored(&w.r);
    CHECK_STR(proposal(&w, text), "12");
    fixture_drop(&w);
}

/* A leader that can't store its epoch admits a follower, and does nothing else. */
TEST(replication, a_leader_that_cannot_store_its_epoch_admits_a_successor)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.state.owes_epoch = w.r.cannot_store_epoch = true;
    w.replicas[1].in_isr = false;
    w.replicas[1].witness = true;
    apply_image(&w);
    follower_fetch(&w, 2, 10);
    CHECK_STR(proposal(&w, text), "");
    follower_fetch(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "123");
    CHECK_EQ(w.r.hw, 0);
    fixture_drop(&w);
}

static const bool STAYS_LISTED[] = {false, true};

/* Nothing commits without a fenced witness before the controller has accepted an ISR without it. Kafka's controllers leave it listed. */
TEST_EACH(replication, the_high_watermark_waits_for_a_witness, STAYS_LISTED)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.replicas[1] = (struct replica){.id = 3, .witness = true};
    apply_image(&w);
    follower_fetch(&w, 2, 10);
    CHECK_STR(proposal(&w, text), "12");
    CHECK_EQ(w.r.hw, 0);
    w.replicas[1].witness = *row;
    if (*row)
        replication_release_witness(&w.r, replication_follower(&w.r, 3), 2);
    apply_image(&w);
    CHECK_EQ(w.r.hw, 10);
    CHECK_STR(proposal(&w, text), "");
    fixture_drop(&w);
}

/* The next controller may be a newer one, and would take a listed replica for a witness. So the leader repeats its proposal. */
TEST(replication, a_released_witness_does_not_stay_listed)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.replicas[1] = (struct replica){.id = 3, .witness = true};
    apply_image(&w);
    for (int i = 0; i < 2; i++, w.now_ms += LAG_MS / 2) {
        follower_fetch(&w, 2, 10);
        CHECK_STR(proposal(&w, text), "12");
        replication_release_witness(&w.r, replication_follower(&w.r, 3), 2);
        apply_image(&w);
        CHECK_STR(proposal(&w, text), "");
    }
    fixture_drop(&w);
}

/* A leader with a full disk gives way and leaves the ISR in one change. Its first fetch looks caught up, though it can't append. */
TEST(replication, a_leader_that_gave_way_does_not_hold_back_the_high_watermark)
{
    struct fixture w;

    fixture_init(&w);
    w.state.leader = 3;
    w.state.leader_epoch++;
    apply_image(&w);
    w.state.leader = SELF;
    w.state.leader_epoch++;
    w.replicas[1].in_isr = false;
    apply_image(&w);
    follower_fetch(&w, 3, 10);
    set_log_end(&w, 20);
    follower_fetch(&w, 2, 20);
    CHECK_EQ(w.r.hw, 20);
    fixture_drop(&w);
}

/* A follower turns to a new leader even if a faulty controller hasn't raised the leader epoch. */
TEST(replication, a_new_leader_counts_even_in_the_same_epoch)
{
    struct fixture w;

    fixture_init(&w);
    w.state.leader = 2;
    apply_image(&w);
    w.state.leader = 3;
    CHECK(replication_apply_state(&w.r, w.heap, &w.state, w.now_ms));
    fixture_drop(&w);
}

/* Followers that the leader has dropped for their lag stay out of the ISR while they copy nothing, although they have reached the high
 * watermark. The first record that one of them copies lets it in again. */
TEST(replication, a_follower_that_stands_still_does_not_rejoin)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    follower_fetch(&w, 2, 10);
    follower_fetch(&w, 3, 10);
    set_log_end(&w, 20);
    w.now_ms = LAG_MS + 1;
    CHECK_STR(proposal(&w, text), "1");
    isr_decided(&w);
    follower_fetch(&w, 2, 10);
    follower_fetch(&w, 3, 10);
    CHECK_STR(proposal(&w, text), "");
    follower_fetch(&w, 3, 11);
    CHECK_STR(proposal(&w, text), "13");
    fixture_drop(&w);
}

/* A lagging follower isn't replaced by one that stands still outside the ISR. */
TEST(replication, followers_that_stand_still_do_not_swap_places)
{
    struct fixture w;
    char text[8];

    fixture_init(&w);
    w.replicas[1].in_isr = false;
    apply_image(&w);
    follower_fetch(&w, 2, 10);
    follower_fetch(&w, 3, 10);
    set_log_end(&w, 20);
    w.now_ms = LAG_MS + 1;
    CHECK_STR(proposal(&w, text), "1");
    fixture_drop(&w);
}
