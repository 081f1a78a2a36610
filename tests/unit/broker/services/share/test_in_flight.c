/* Tests the delivery states of records, without a broker. */
#include "broker/services/share/leader/in_flight.h"
#include "tests/check.h"

enum { LOCK_MS = 1000, ALICE = 1, BOB = 2 };

struct world {
    struct heap *heap;
    struct arena arena;
    struct delivery_rules rules;
    struct in_flight f;
    int64_t now_ms, log_end, batch_len;
};

static struct world *world_new(int64_t log_end, int64_t batch_len)
{
    struct heap *heap = heap_new(true);
    struct world *w = heap_alloc(heap, sizeof(*w));

    *w = (struct world){
        .heap = heap,
        .log_end = log_end,
        .batch_len = batch_len,
        .rules = {.lock_ms = LOCK_MS, .max_locks = 100, .delivery_limit = 5, .may_renew = true}};
    arena_init(&w->arena, heap, SIZE_MAX);
    in_flight_init(&w->f, heap, &w->rules);
    return w;
}

static void world_drop(struct world *w)
{
    arena_drop(&w->arena);
    heap_drop(w->heap);
}

static struct acquisition reserve(struct world *w, uint64_t holder, int max_records, bool is_exact)
{
    struct acquisition a = {.arena = &w->arena,
                            .holder = holder,
                            .max_records = max_records,
                            .batch_size = INT32_MAX,
                            .is_exact = is_exact};

    for (int64_t at = 0, end;
         a.n_records < a.max_records && (at = in_flight_next_available(&w->f, at)) < w->log_end; at = end) {
        end = at - at % w->batch_len + w->batch_len;
        (void)in_flight_acquire(&w->f, &a, at, end);
    }
    return a;
}

/* Returns the delivered ranges as FIRST-LASTxCOUNT. */
static const char *fetch(struct world *w, uint64_t holder, int max_records, bool is_exact)
{
    struct acquisition a = reserve(w, holder, max_records, is_exact);
    const char *text = "";

    CHECK(a.n_records == 0 || in_flight_deliver(&w->f, &a, w->now_ms));
    for (int i = 0; i < a.ranges.n; i++)
        text = arena_printf(&w->arena, "%s%s%d-%dx%d", text, i ? " " : "", (int)a.ranges.v[i].first,
                            (int)a.ranges.v[i].end - 1, a.ranges.v[i].delivery_count);
    return text;
}

static enum err ack_each(struct world *w, uint64_t holder, struct ack_batch batch)
{
    const struct acks acks = {.v = &batch, .n = 1};
    const char *why;

    CHECK(acks_are_valid(&acks, ACK_RENEW));
    return in_flight_acknowledge(&w->f, holder, &acks, w->now_ms, &why);
}

static enum err ack(struct world *w, uint64_t holder, int64_t first, int64_t last, int8_t type)
{
    return ack_each(w, holder, (struct ack_batch){first, last, &type, 1});
}

/* A fetch finishes its last batch, unless it asks for an exact number. Only a fetch of whole batches exceeds the limit on locks. */
TEST(in_flight, acquire_modes_and_max_locks)
{
    struct world *w = world_new(300, 30);

    CHECK_STR(fetch(w, ALICE, 31, false), "0-59x1");
    CHECK_STR(fetch(w, BOB, 5, true), "60-64x1");
    CHECK_STR(fetch(w, BOB, 500, true), "65-99x1");
    CHECK_STR(fetch(w, BOB, 500, false), "");
    CHECK_OK(ack(w, ALICE, 0, 0, ACK_ACCEPT));
    CHECK_STR(fetch(w, BOB, 500, false), "100-119x1");
    CHECK_OK(ack(w, BOB, 119, 119, ACK_RELEASE));
    CHECK_STR(fetch(w, ALICE, 500, true), "119-119x2");
    world_drop(w);
}

/* A record that crashes every consumer is archived alone, wherever it is in its batch. */
TEST(in_flight, poison_record_is_isolated)
{
    for (int poison = 0; poison < 16; poison++) {
        struct world *w = world_new(16, 16);
        int first, last;

        while (sscanf(fetch(w, ALICE, 500, false), "%d-%d", &first, &last) == 2) {
            if (poison < first || poison > last)
                CHECK_OK(ack(w, ALICE, first, last, ACK_ACCEPT));
            in_flight_release_all(&w->f, ALICE);
        }
        CHECK(w->f.start == 16 && w->f.counts.accepted == 15 && w->f.counts.exhausted == 1);
        world_drop(w);
    }
}

/* From half the delivery limit on, each attempt has half as many records. */
TEST(in_flight, attempts_are_halved)
{
    static const char *const expected[] = {"0-31x1", "0-31x2", "0-31x3", "0-31x4", "0-15x5",
                                           "0-7x6",  "0-3x7",  "0-0x8",  "1-1x8"};
    struct world *w = world_new(32, 4);

    w->rules.delivery_limit = 8;
    for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
        CHECK_STR(fetch(w, ALICE, 500, false), expected[i]);
        in_flight_release_all(&w->f, ALICE);
    }
    world_drop(w);
}

/* Records that were reserved but never sent don't expire, and use up no attempt. */
TEST(in_flight, unsent_records_keep_their_count)
{
    struct world *w = world_new(10, 10);
    struct acquisition a = reserve(w, ALICE, 10, false);

    CHECK_EQ(in_flight_expire(&w->f, 100 * LOCK_MS), INT64_MAX);
    CHECK_STR(fetch(w, BOB, 10, false), "");
    in_flight_cancel(&w->f, &a);
    a = reserve(w, ALICE, 10, false);
    in_flight_release_all(&w->f, ALICE);
    CHECK_STR(fetch(w, BOB, 10, false), "0-9x1");
    CHECK(!in_flight_deliver(&w->f, &a, 0));
    world_drop(w);
}

/* A dead letter is offered once its state is stored, and holds the start offset until it is written. */
TEST(in_flight, dead_letters_are_stored_first)
{
    struct world *w = world_new(10, 10);

    w->rules.has_dead_letters = true;
    CHECK_STR(fetch(w, ALICE, 10, false), "0-9x1");
    CHECK_OK(ack(w, ALICE, 0, 9, ACK_REJECT));
    CHECK_EQ(in_flight_begin_write(&w->f).v[0].delivery_state, DELIVERY_ARCHIVING);
    CHECK(!in_flight_next_dead_letters(&w->f, NULL));
    in_flight_end_write(&w->f);
    CHECK(in_flight_next_dead_letters(&w->f, NULL)->is_rejected && w->f.start == 0);
    in_flight_end_archiving(&w->f, 0, 4, true);
    CHECK(in_flight_next_dead_letters(&w->f, NULL)->first == 4 && w->f.start == 4);
    world_drop(w);
}

/* A huge batch takes two ranges, and only a bounded part of it is locked. */
TEST(in_flight, huge_batch_takes_little_memory)
{
    struct world *w = world_new(INT32_MAX, INT32_MAX);

    CHECK_STR(fetch(w, ALICE, 1, false), "0-10099x1");
    CHECK_EQ(w->f.ranges.n, 2);
    world_drop(w);
}

/* Nonsense in the stored state is repaired. Offsets that the log has lost are delivered when new records have them. */
TEST(in_flight, stored_state_is_not_trusted)
{
    static const struct share_batch stored[] = {{INT64_MIN, 1, DELIVERY_ACQUIRED, -7},
                                                {1, 0, DELIVERY_ARCHIVED, 1},
                                                {2, 2, 99, INT16_MAX},
                                                {3, INT64_MAX, DELIVERY_ACKNOWLEDGED, 1}};
    struct world *w = world_new(20, 10);

    in_flight_load(&w->f, 0, stored, 4, 10);
    CHECK_STR(fetch(w, ALICE, 500, false), "0-1x1");
    CHECK_STR(fetch(w, ALICE, 500, false), "2-2x32767");
    CHECK_STR(fetch(w, ALICE, 500, false), "10-19x1");
    CHECK_EQ(ack(w, ALICE, 10, INT64_MAX, ACK_ACCEPT), E_INVALID_REQUEST);
    world_drop(w);
}

/* After the coordinator has begun a state anew, the next write has all that was loaded, up to the log's end. */
TEST(in_flight, loaded_state_can_be_written_again)
{
    static const struct share_batch stored[] = {{2, 2, DELIVERY_AVAILABLE, 3},
                                                {5, 15, DELIVERY_ACKNOWLEDGED, 1}};
    struct world *w = world_new(20, 10);
    struct in_flight_write write;

    in_flight_load(&w->f, 0, stored, 2, 10);
    in_flight_write_again(&w->f);
    CHECK(w->f.has_changes);
    write = in_flight_begin_write(&w->f);
    CHECK(write.n == 2 && write.v[0].delivery_count == 3 && write.v[1].last_offset == 9);
    world_drop(w);
}

/* ---- a model with one entry for each record ---- */

enum { RECORDS = 120 };

struct model {
    struct world *w;
    struct test_random random;
    struct model_record {
        int state, count;
        uint64_t holder;
        int64_t lock_ends_ms;
    } v[RECORDS];
    struct share_batch stored[RECORDS];
};

static int pick(struct model *m, int n)
{
    return (int)test_random_below(&m->random, (uint64_t)n);
}

static void model_apply(struct model *m, struct model_record *r, int type)
{
    r->lock_ends_ms = m->w->now_ms + LOCK_MS;
    if (type == ACK_RENEW)
        return;
    r->holder = 0;
    r->state = type == ACK_ACCEPT ? DELIVERY_ACKNOWLEDGED : DELIVERY_ARCHIVED;
    if (type == ACK_RELEASE && r->count < m->w->rules.delivery_limit)
        r->state = DELIVERY_AVAILABLE;
}

static void model_fetch(struct model *m, uint64_t holder)
{
    int max_records = 1 + pick(m, 12), is_exact = pick(m, 2);
    struct acquisition a = reserve(m->w, holder, max_records, is_exact);

    CHECK(a.n_records < max_records + (is_exact ? 1 : m->w->batch_len));
    CHECK(a.n_records > 0 ? in_flight_deliver(&m->w->f, &a, m->w->now_ms) : m->v[m->w->f.start].holder != 0);
    for (int i = 0; i < a.ranges.n; i++) {
        for (int64_t at = a.ranges.v[i].first; at < a.ranges.v[i].end; at++) {
            CHECK(m->v[at].state == DELIVERY_AVAILABLE && m->v[at].count + 1 == a.ranges.v[i].delivery_count);
            m->v[at] =
                (struct model_record){DELIVERY_ACQUIRED, m->v[at].count + 1, holder, m->w->now_ms + LOCK_MS};
        }
    }
}

static void model_ack(struct model *m, uint64_t holder, int first, int n)
{
    int8_t types[8];
    bool holds_all = true;

    for (int i = 0; i < n; i++) {
        types[i] = (int8_t)(pick(m, 2) ? ACK_RELEASE : pick(m, ACK_RENEW + 1));
        holds_all &= m->v[first + i].holder == holder;
    }
    CHECK_EQ(ack_each(m->w, holder, (struct ack_batch){first, first + n - 1, types, n}) == E_OK, holds_all);
    for (int i = 0; holds_all && i < n; i++)
        model_apply(m, &m->v[first + i], types[i]);
}

/* A new leader knows everything but the deliveries that were under way. */
static void model_store(struct model *m, bool changes_leader)
{
    struct in_flight *f = &m->w->f;
    struct in_flight_write write = in_flight_begin_write(f);

    for (int i = 0; i < write.n; i++)
        for (int64_t at = write.v[i].first_offset; at <= write.v[i].last_offset; at++)
            m->stored[at] =
                (struct share_batch){at, at, write.v[i].delivery_state, write.v[i].delivery_count};
    in_flight_end_write(f);
    if (!changes_leader)
        return;
    in_flight_drop(f);
    in_flight_load(f, f->start, m->stored, RECORDS, RECORDS);
    for (int at = 0; at < RECORDS; at++)
        if (m->v[at].holder)
            m->v[at] = (struct model_record){.count = m->v[at].count - 1};
}

static void model_step(struct model *m)
{
    struct in_flight *f = &m->w->f;
    uint64_t holder = 1 + (uint64_t)pick(m, 3);
    int what = pick(m, 20), first = (int)f->start + pick(m, (int)(f->end - f->start) + 1), n = 1 + pick(m, 4);

    if (what < 5 || first + n > RECORDS) {
        model_fetch(m, holder);
    } else if (what < 14) {
        model_ack(m, holder, first, n);
    } else if (what < 16) {
        model_store(m, pick(m, 4) == 0);
    } else if (what < 17) {
        in_flight_skip(f, first, first + n);
        for (int at = first; at < first + n; at++)
            m->v[at].state = m->v[at].state == DELIVERY_AVAILABLE ? DELIVERY_ARCHIVED : m->v[at].state;
    }
    m->w->now_ms += pick(m, LOCK_MS / 8);
    (void)in_flight_expire(f, m->w->now_ms);
    if (what == 19)
        in_flight_release_all(f, holder);
    for (struct model_record *r = m->v; r < m->v + RECORDS; r++)
        if (r->holder && (r->lock_ends_ms <= m->w->now_ms || (what == 19 && r->holder == holder)))
            model_apply(m, r, ACK_RELEASE);
}

/* In random histories with changes of the leader, each record has the state that the model has, and all are finished in the end. */
TEST(in_flight, agrees_with_a_model)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct model m = {.w = world_new(RECORDS, 1 + (int64_t)seed % 6), .random = {seed}};
        const struct in_flight *f = &m.w->f;

        m.w->rules.max_locks = 30;
        m.w->rules.delivery_limit = (int16_t)(2 + seed % 5);
        while (f->start < RECORDS) {
            model_step(&m);
            for (int at = 0; at < f->start; at++)
                CHECK(m.v[at].state == DELIVERY_ACKNOWLEDGED || m.v[at].state == DELIVERY_ARCHIVED);
            for (int i = 0; i < f->ranges.n; i++) {
                const struct record_range *r = &f->ranges.v[i];

                for (int64_t at = r->first; at < r->end; at++)
                    CHECK(m.v[at].state == r->state && m.v[at].count == r->delivery_count &&
                          m.v[at].holder == r->holder);
            }
        }
        world_drop(m.w);
    }
}
