/* The rules for which topics flood a disk, with the sizes of a real disk. */
#include "broker/data/storage/disk_growth.h"
#include "tests/check.h"
#include <stdio.h>

static const int64_t MB = 1000 * 1000, GB = 1000 * MB, TOTAL = 2000 * GB, LAST_SPACE = 10 * GB,
                     HOUR_MS = 3600 * 1000;

struct disk {
    struct heap *heap;
    struct disk_growth growth;
    struct disk_sample now;
};

static void disk_init(struct disk *d, int64_t room)
{
    d->heap = heap_new(true);
    d->now = (struct disk_sample){.ms = 1, .room = room, .total = TOTAL};
    disk_growth_init(&d->growth, d->heap, 1, d->now);
}

static void disk_end(struct disk *d)
{
    disk_growth_drop(&d->growth);
    heap_drop(d->heap);
}

static struct topic_growth *topic(struct disk *d, const char *name)
{
    return disk_growth_topic(&d->growth, SLICE(name));
}

static void append(struct disk *d, int64_t bytes)
{
    d->now.room -= bytes;
    d->now.appended += bytes;
}

static void copy(struct disk *d, int64_t bytes)
{
    d->now.copied += bytes;
    append(d, bytes);
}

/* A log with segments of 1 GB. */
struct test_log {
    struct log_growth growth;
    struct log_sample now;
};

/* Produces to the log, or removes from the log if `bytes` is negative. Returns the log's growth. */
static int64_t resize(struct test_log *log, int64_t bytes)
{
    log->now.segment_bytes = GB;
    log->now.size += bytes;
    log->growth.produced += max(bytes, 0);
    return log_growth_take(&log->growth, log->now);
}

static void produce(struct disk *d, const char *name, int64_t bytes)
{
    topic(d, name)->new_bytes += bytes;
    append(d, bytes);
}

static void judge_after(struct disk *d, int64_t ms)
{
    map_each (struct topic_growth, t, &d->growth.topics) {
        t->size = t->size ?: TOTAL;
        t->is_present = true;
    }
    d->now.ms += ms;
    disk_growth_judge(&d->growth, d->now, true);
}

/* Writes 100 MB a second to the topic until it is refused, and returns the bytes. */
static int64_t flood(struct disk *d, const char *name)
{
    int64_t bytes = 0;

    for (; !topic(d, name)->is_refused; bytes += 100 * MB) {
        CHECK(d->now.room > 0);
        produce(d, name, 100 * MB);
        produce(d, "orders", 1 * MB);
        judge_after(d, 1000);
    }
    return bytes;
}

/* A flooder is refused when the last space begins, and a small topic beside it isn't. */
TEST(disk_growth, a_flooder_is_refused_in_the_last_space)
{
    struct disk d;

    disk_init(&d, 100 * GB);
    (void)flood(&d, "careless");
    CHECK(d.now.room < LAST_SPACE && d.now.room > LAST_SPACE - 200 * MB);
    CHECK(!topic(&d, "orders")->floods);
    disk_end(&d);
}

/* Hours before the disk is full, the flooder is known with its growth and the time left, even if the disk was idle for a month. */
TEST(disk_growth, a_flooder_is_known_hours_ahead)
{
    struct disk d;

    disk_init(&d, 1140 * GB);
    judge_after(&d, 720 * HOUR_MS);
    for (int second = 0; second < 600; second++) {
        produce(&d, "careless", 100 * MB);
        judge_after(&d, 1000);
    }
    CHECK(topic(&d, "careless")->floods && !topic(&d, "careless")->is_refused);
    CHECK_EQ((topic(&d, "careless")->bytes_per_s + MB / 2) / MB, 100);
    CHECK_EQ((disk_growth_seconds_left(&d.growth) + 30) / 60, 180);
    disk_end(&d);
}

/* A refused topic stays refused although it no longer grows, until the disk has left its last space. */
TEST(disk_growth, a_refusal_lasts_until_the_disk_has_room)
{
    struct disk d;

    disk_init(&d, 20 * GB);
    (void)flood(&d, "careless");
    for (int hour = 0; hour < 500; hour++) {
        produce(&d, "orders", 1 * MB);
        judge_after(&d, HOUR_MS);
        CHECK(topic(&d, "careless")->is_refused);
    }
    d.now.room = LAST_SPACE;
    judge_after(&d, 1000);
    CHECK(!topic(&d, "careless")->is_refused);
    disk_end(&d);
}

/* Each further flooder gets about a quarter of the last space, and the first stays refused. */
TEST(disk_growth, a_second_flooder_is_refused_too)
{
    struct disk d;

    disk_init(&d, 20 * GB);
    (void)flood(&d, "first");
    const int64_t bytes = flood(&d, "second");

    CHECK(bytes > LAST_SPACE / 5 && bytes < LAST_SPACE / 3);
    CHECK(topic(&d, "first")->is_refused);
    disk_end(&d);
}

/* Up to four topics that grow alike are refused together. Of five or more, none stands out. */
TEST(disk_growth, only_few_topics_stand_out)
{
    for (int n = 1; n <= 6; n++) {
        struct disk d;
        char name[16];

        disk_init(&d, 30 * GB);
        for (; d.now.room > LAST_SPACE / 2; judge_after(&d, 1000))
            for (int i = 0; i < n; i++) {
                snprintf(name, sizeof(name), "t%d", i);
                produce(&d, name, 20 * MB);
            }
        CHECK_EQ(topic(&d, "t0")->is_refused, n <= 4);
        disk_end(&d);
    }
}

/* A topic that has grown alone isn't refused when another program then fills the disk. */
TEST(disk_growth, no_topic_is_blamed_for_another_program)
{
    struct disk d;

    disk_init(&d, 100 * GB);
    for (int second = 0; second < 100; second++, judge_after(&d, 1000))
        produce(&d, "busy", 100 * MB);
    CHECK(topic(&d, "busy")->floods);
    d.now.room = 1 * GB;
    judge_after(&d, 1000);
    CHECK(!topic(&d, "busy")->floods);
    disk_end(&d);
}

/* A topic isn't refused for the space that a copy takes, whether the copy is its own or another topic's. */
TEST(disk_growth, copies_are_no_growth)
{
    struct disk d;
    struct test_log moved = {.now.size = 50 * GB};

    CHECK_EQ(resize(&moved, 1 * MB), 1 * MB);
    disk_init(&d, 50 * GB);
    produce(&d, "orders", 10 * GB);
    judge_after(&d, 1000);
    CHECK(topic(&d, "orders")->floods);
    for (; d.now.room > 0; judge_after(&d, 1000)) {
        CHECK(!topic(&d, "orders")->is_refused);
        copy(&d, 400 * MB);
        produce(&d, "orders", 1 * MB);
    }
    disk_end(&d);
}

/* A flooder is refused although a slower copy runs beside it. */
TEST(disk_growth, a_slow_copy_hides_no_flooder)
{
    struct disk d;

    disk_init(&d, 50 * GB);
    for (; d.now.room >= LAST_SPACE; judge_after(&d, 1000)) {
        copy(&d, 50 * MB);
        produce(&d, "careless", 100 * MB);
    }
    CHECK(topic(&d, "careless")->is_refused);
    disk_end(&d);
}

/* The space that other logs will take back ends no refusal. */
TEST(disk_growth, held_space_is_no_room)
{
    struct disk d;

    disk_init(&d, 20 * GB);
    (void)flood(&d, "careless");
    d.now.room += d.now.held = 50 * GB;
    judge_after(&d, 1000);
    CHECK(topic(&d, "careless")->is_refused);
    disk_end(&d);
}

/* Growth of last week doesn't get a topic refused. */
TEST(disk_growth, old_growth_fades)
{
    struct disk d;

    disk_init(&d, 100 * GB);
    produce(&d, "import", 50 * GB);
    judge_after(&d, 1000);
    judge_after(&d, 168 * HOUR_MS);
    append(&d, 45 * GB);
    judge_after(&d, 1000);
    CHECK(!topic(&d, "import")->is_refused);
    disk_end(&d);
}

/* An internal topic is never refused. */
TEST(disk_growth, internal_topics_go_on)
{
    static const char *const names[] = {"__consumer_offsets", "__transaction_state", "_schemas"};

    for (int i = 0; i < 3; i++) {
        struct disk d;

        disk_init(&d, 20 * GB);
        produce(&d, names[i], 15 * GB);
        judge_after(&d, 1000);
        CHECK(!topic(&d, names[i])->floods);
        disk_end(&d);
    }
}

/* A log whose retention removes as much as is written doesn't grow, and one that removes half grows by the other half. */
TEST(disk_growth, a_log_grows_by_what_its_retention_leaves)
{
    for (int64_t removed = 1 * GB; removed <= 2 * GB; removed += 1 * GB) {
        struct test_log log = {.now.size = 100 * GB};

        (void)resize(&log, 2 * GB);
        (void)resize(&log, -removed);
        for (int pass = 0; pass < 10; pass++, log.now.period++) {
            CHECK_EQ(resize(&log, 2 * GB), 2 * GB - removed);
            CHECK_EQ(resize(&log, -removed), 0);
        }
    }
}

/* A log that each retention pass empties holds its space, and has grown by nothing once the first pass has run. */
TEST(disk_growth, a_short_retention_is_no_growth)
{
    struct test_log log = {0};

    CHECK_EQ(resize(&log, 20 * GB), 20 * GB);
    CHECK_EQ(resize(&log, -20 * GB), -20 * GB);
    for (int pass = 0; pass < 10; pass++) {
        log.now.period++;
        CHECK_EQ(resize(&log, 15 * GB), 0);
        CHECK_EQ(log.growth.held, 5 * GB);
        CHECK_EQ(resize(&log, 5 * GB), 0);
        CHECK_EQ(resize(&log, -20 * GB), 0);
        CHECK_EQ(log.growth.held, 20 * GB);
    }
}

/* Of the space that an operator frees, a log holds only what was written recently, and nothing after two periods without writes. */
TEST(disk_growth, freed_space_becomes_room)
{
    struct test_log log = {.now.size = 500 * GB};

    (void)resize(&log, 2 * GB);
    (void)resize(&log, -400 * GB);
    CHECK_EQ(log.growth.held, 2 * GB);
    log.now.period += 2;
    (void)resize(&log, 0);
    CHECK_EQ(log.growth.held, 0);
    CHECK(log_growth_is_idle(&log.growth));
}

/* When the operator empties a refused log, all of its space is room at once, and its next flood counts from one segment on. */
TEST(disk_growth, an_emptied_log_grows_again)
{
    struct test_log log = {0};

    (void)resize(&log, 500 * GB);
    log.now.is_refused = true;
    CHECK_EQ(resize(&log, -500 * GB), 0);
    CHECK_EQ(log.growth.held, 0);
    log.now.is_refused = false;
    CHECK_EQ(resize(&log, 5 * GB), 4 * GB);
}

static void restart(struct disk *d)
{
    struct bytes text;

    bytes_init(&text, d->heap);
    disk_growth_save(&d->growth, &text);
    disk_growth_drop(&d->growth);
    disk_growth_init(&d->growth, d->heap, 1, d->now);
    disk_growth_load(&d->growth, bytes_slice(&text));
    bytes_drop(&text);
}

/* A broker that restarts again and again keeps its refusals, and still finds a second flooder. */
TEST(disk_growth, restarts_give_a_flooder_little)
{
    struct disk d;

    disk_init(&d, 20 * GB);
    (void)flood(&d, "first");
    for (; !topic(&d, "second")->is_refused; restart(&d)) {
        CHECK(d.now.room > LAST_SPACE / 2);
        produce(&d, "second", 1 * GB);
        judge_after(&d, 1000);
    }
    CHECK(topic(&d, "first")->is_refused);
    disk_end(&d);
}

/* After each restart, a breath looks like growth. Those breaths don't add up to more than the topic has. */
TEST(disk_growth, restarts_make_no_flooder_of_a_small_topic)
{
    struct disk d;

    disk_init(&d, 20 * GB);
    (void)flood(&d, "careless");
    for (int i = 0; i < 20; i++) {
        restart(&d);
        produce(&d, "steady", 600 * MB);
        topic(&d, "steady")->size = 600 * MB;
        judge_after(&d, 1000);
        d.now.room += 600 * MB; /* its retention, which no survey sees */
        CHECK(!topic(&d, "steady")->floods);
    }
    disk_end(&d);
}

/* A broker that crashes just before it saves its first refusal still knows the flooder. */
TEST(disk_growth, a_flooder_is_saved_before_its_refusal)
{
    struct disk d;

    disk_init(&d, 20 * GB);
    while (d.now.room > LAST_SPACE + 200 * MB) {
        produce(&d, "careless", 100 * MB);
        judge_after(&d, 1000);
    }
    restart(&d);
    CHECK(flood(&d, "careless") < 500 * MB);
    disk_end(&d);
}

/* A damaged file, or one of a later version, refuses no topic by mistake. */
TEST(disk_growth, a_bad_file_is_ignored)
{
    static const char *const texts[] = {"",        "\n",        "1\nt R\n",    "0\nt\n",
                                        "0\n R\n", "0\nt RR\n", "0\nt z\n\n\n"};

    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        struct disk d;

        disk_init(&d, 1 * GB);
        disk_growth_load(&d.growth, SLICE(texts[i]));
        CHECK_EQ(d.growth.topics.count, 0);
        disk_end(&d);
    }
}
