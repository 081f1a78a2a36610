/* A node's history of events. */
#include "base/text/text.h"
#include "broker/events/history.h"
#include "tests/check.h"

enum { WALL_MS = 1000, HOUR_MS = 3600000 };

struct world {
    struct heap *heap;
    struct arena arena;
    struct event_history history;
    int64_t now_ms;
    struct event_topics topics; /* of the next event */
};

static void world_init(struct world *w, size_t bytes_max)
{
    *w = (struct world){.heap = heap_new(false)};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    event_history_init(&w->history, w->heap, 1, bytes_max);
}

static void world_drop(struct world *w)
{
    event_history_drop(&w->history);
    arena_drop(&w->arena);
    heap_drop(w->heap);
}

static void add(struct world *w, struct event e)
{
    struct bytes encoded;

    e.kind = EVENT_CHANGE;
    bytes_init(&encoded, w->heap);
    event_encode(&e, &w->topics, WALL_MS + w->now_ms, &encoded);
    event_history_add(&w->history, bytes_slice(&encoded), e.source, e.streak, w->now_ms);
    bytes_drop(&encoded);
}

static struct NodeEventsResponse read_after(struct world *w, int64_t id)
{
    struct NodeEventsResponse out = {0};

    event_history_read(&w->history, &(struct NodeEventsRequest){.after_id = id}, &w->arena, &out);
    return out;
}

static struct slice file_of(struct world *w)
{
    struct bytes file;

    bytes_init(&file, w->heap);
    event_history_write(&w->history, 0, &file);
    const struct slice copy = arena_copy(&w->arena, bytes_slice(&file));
    bytes_drop(&file);
    return copy;
}

/* A user who causes events without end loses only its own, and the memory stays within its limit. */
TEST(history, a_noisy_user_pushes_out_only_its_own_events)
{
    struct world w;

    world_init(&w, 64 << 10);
    add(&w, (struct event){.text = "broker 2 is down", .source = 1});
    for (int i = 0; i < 20000; i++)
        add(&w, (struct event){.text = "eve changed a setting", .source = 2});
    CHECK(heap_used(w.heap) < 2 * (64 << 10));
    const struct NodeEventsResponse out = read_after(&w, 0);
    CHECK(out.events.n > 100 && slice_is(out.events.v[0].text, "broker 2 is down"));
    world_drop(&w);
}

/* A group that rebalances every two seconds for twelve hours takes few lines, and their counts add up. */
TEST(history, a_streak_takes_few_lines_and_loses_no_count)
{
    int64_t added = 0, counted = 0;
    struct world w;

    world_init(&w, 1 << 20);
    for (; w.now_ms < 12 * HOUR_MS; w.now_ms += 2000, added++) {
        event_history_tick(&w.history, w.now_ms);
        add(&w,
            (struct event){
                .text = "g rebalances", .streak = 7, .names = {SLICE(added % 2 ? "a" : "b")}, .n_names = 1});
    }
    const struct NodeEventsResponse out = read_after(&w, 0);
    for (int i = 0; i < out.events.n; i++)
        counted += out.events.v[i].count;
    CHECK(out.events.n < 80);
    CHECK_EQ(counted, added);
    CHECK_EQ(out.events.v[0].count, 1);
    CHECK_EQ(out.events.v[1].names.n, 2);
    CHECK_EQ(out.events.v[out.events.n - 1].id, 0);
    event_history_tick(&w.history, w.now_ms + HOUR_MS);
    event_history_tick(&w.history, w.now_ms + 2 * HOUR_MS);
    CHECK_EQ(w.history.streaks.count, 0);
    world_drop(&w);
}

/* Repetitions are counted even if they come more slowly than the first lines of their streak. */
TEST(history, a_slow_streak_is_counted_too)
{
    struct world w;

    world_init(&w, 1 << 20);
    for (; w.now_ms < HOUR_MS; w.now_ms += 1000) {
        event_history_tick(&w.history, w.now_ms);
        if (w.now_ms % 21000 == 0)
            add(&w, (struct event){.text = "a member missed max.poll.interval.ms", .streak = 7});
    }
    CHECK(read_after(&w, 0).events.n < 15);
    world_drop(&w);
}

static bool concerns(const recorded_event *e, const char *topic)
{
    return event_topics_have(e->topic_hashes.v, e->topic_hashes.n, event_topic_hash(SLICE(topic)));
}

static void check_topics_of_repetitions(int n)
{
    struct world w, again;

    world_init(&w, 1 << 20);
    for (int i = 0; i < n; i++) {
        w.topics = event_topics_of_text(SLICE(arena_printf(&w.arena, "t%d-0 has no leader", i)), &w.arena);
        add(&w, (struct event){.text = "no leader", .streak = 7});
    }
    event_history_tick(&w.history, INT64_MAX);
    world_init(&again, 1 << 20);
    CHECK(event_history_load(&again.history, file_of(&w)));
    const recorded_event *e = &read_after(&again, 0).events.v[1];
    for (int i = 1; i < n; i++)
        CHECK(concerns(e, arena_printf(&w.arena, "t%d", i)));
    CHECK(e->topic_hashes.n <= EVENT_TOPICS_MAX && concerns(e, "other") == (n > EVENT_TOPICS_MAX));
    world_drop(&again);
    world_drop(&w);
}

/* A line concerns the topics of all its repetitions. If these are too many, it concerns every topic, and
 * still survives a restart. */
TEST(history, a_line_keeps_the_topics_of_its_repetitions)
{
    check_topics_of_repetitions(50);
    check_topics_of_repetitions(EVENT_TOPICS_MAX + 50);
}

/* A log line concerns the topic of each partition that it names, wherever the name stands. */
TEST(history, a_log_line_concerns_the_topics_of_its_partitions)
{
    struct world w;

    world_init(&w, 1 << 20);
    w.topics =
        event_topics_of_text(SLICE("a-0: /data/b-1-22 and c.d-3. But not e, f-, -1 or g-1x; h-4"), &w.arena);
    add(&w, (struct event){.text = "x"});
    const recorded_event *e = &read_after(&w, 0).events.v[0];
    CHECK(concerns(e, "a") && concerns(e, "b-1") && concerns(e, "c.d") && concerns(e, "h"));
    CHECK_EQ(e->topic_hashes.n, 4);
    world_drop(&w);
}

/* Pages have each event once, in order, even if the clock goes back. */
TEST(history, pages_have_each_event_once)
{
    struct NodeEventsResponse page = {.has_more = true};
    int64_t id = 0, n = 0, pages = 0;
    struct world w;

    world_init(&w, 8 << 20);
    for (int i = 0; i < 10000; i++) {
        w.now_ms = i % 100;
        add(&w, (struct event){.text = "something has happened", .count = i + 1});
    }
    for (; page.has_more; pages++) {
        page = read_after(&w, id);
        for (int i = 0; i < page.events.n; id = page.events.v[i++].id)
            CHECK_EQ(page.events.v[i].count, ++n);
    }
    CHECK(n == 10000 && pages > 1);
    world_drop(&w);
}

/* These bytes are the format of the file. */
TEST(history, the_file_has_its_golden_bytes)
{
    static const char GOLDEN[] =
        "weir events 1\n"
        "\x00\x00\x00\x43\x4b\x77\xcf\x76"                                 /* length, CRC */
        "\x00\x00\x00\x00\x00\x00\x00\x05"                                 /* source */
        "\x00\x00\x00\x00\x00\x0f\x42\x40"                                 /* id */
        "\x00\x00\x00\x00\x00\x00\x03\xe8\x00\x00\x00\x00\x00\x00\x03\xe8" /* times */
        "\x07\x63\x68\x61\x6e\x67\x65\x00"                                 /* kind, no warning */
        "\x02\x75\x02\x74\x01\x02\x78"                                     /* user, topic, group, text */
        "\x00\x00\x00\x00\x00\x00\x00\x01"                                 /* count */
        "\x02\x02\x61\x04\x61\x3d\x31\x00"                                 /* names, values, no tags */
        ;
    struct world w, again;

    world_init(&w, 1 << 20);
    add(&w, (struct event){.text = "x",
                           .values = "a=1",
                           .user = SLICE("u"),
                           .topic = SLICE("t"),
                           .names = {SLICE("a")},
                           .n_names = 1,
                           .source = 5});
    CHECK(slice_eq(file_of(&w), slice_of(GOLDEN, sizeof(GOLDEN) - 1)));
    world_init(&again, 1 << 20);
    CHECK(event_history_load(&again.history, slice_of(GOLDEN, sizeof(GOLDEN) - 1)));
    CHECK(slice_is(read_after(&again, 0).events.v[0].values, "a=1"));
    world_drop(&again);
    world_drop(&w);
}

/* Whichever byte of the file is damaged, the events before it are kept, and no other appears. */
TEST(history, damage_ends_the_file)
{
    struct world w;

    world_init(&w, 1 << 20);
    for (int i = 0; i < 3; i++)
        add(&w, (struct event){.text = "event"});
    const struct slice file = file_of(&w);
    const size_t head = strlen("weir events 1\n"), frame = (file.len - head) / 3;
    for (size_t at = 0; at < file.len; at++) {
        struct world again;

        world_init(&again, 1 << 20);
        file.p[at] ^= 0x40;
        CHECK(!event_history_load(&again.history, file));
        file.p[at] ^= 0x40;
        CHECK_EQ(read_after(&again, 0).events.n, at < head ? 0 : (at - head) / frame);
        world_drop(&again);
    }
    world_drop(&w);
}

/* A user with countless streaks leaves room for those of others. */
TEST(history, one_source_does_not_take_all_streaks)
{
    struct world w;

    world_init(&w, 8 << 20);
    for (uint64_t i = 1; i <= 2 * STREAKS_MAX; i++)
        add(&w, (struct event){.text = "one of eve's groups rebalances", .source = 1, .streak = i});
    const int64_t id = w.history.last_id;
    for (int i = 0; i < 10; i++)
        add(&w, (struct event){.text = "billing rebalances", .source = 2, .streak = UINT64_MAX});
    CHECK_EQ(read_after(&w, id).events.n, 2);
    world_drop(&w);
}
