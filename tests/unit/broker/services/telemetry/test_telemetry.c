#include "base/text/text.h"
#include "broker/services/telemetry/telemetry.h"
#include "tests/check.h"
#include "tests/unit/config/config_world.h"

enum { INTERVAL = 30000, CLIENTS = 8, BYTES = 20000 };

struct telemetry_world {
    struct heap *heap;
    struct arena arena;
    struct telemetry *t;
    struct subscription subscription;
    int64_t now;
    bool terminating;
};

static void world_init(struct telemetry_world *w)
{
    *w =
        (struct telemetry_world){.heap = heap_new(false), .subscription = {.id = 1, .interval_ms = INTERVAL}};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    *vector_add(&w->arena, &w->subscription.metrics) = SLICE("*");
    w->t = telemetry_new(w->heap, 1, CLIENTS, BYTES);
}

static void world_drop(struct telemetry_world *w)
{
    telemetry_drop(w->t);
    arena_drop(&w->arena);
    heap_drop(w->heap);
}

static struct client_identity identity(const char *user, int instance)
{
    return (struct client_identity){.instance = {{(uint8_t)instance}},
                                    .user = SLICE(user),
                                    .client_id = SLICE(user),
                                    .software_name = SLICE("c"),
                                    .software_version = SLICE("1")};
}

static enum err subscribe(struct telemetry_world *w, const char *user, int instance)
{
    const struct client_identity id = identity(user, instance);

    return telemetry_subscribe(w->t, &id, &w->subscription, w->now);
}

/* Each letter is a metric with the value 2. Capitals are the changes of counters. */
static enum err push(struct telemetry_world *w, const char *user, int instance, const char *letters)
{
    const struct client_identity id = identity(user, instance);
    struct push p = {.terminating = w->terminating};

    for (const char *at = letters; *at; at++)
        *vector_add(&w->arena, &p.samples) = (struct sample){.name = slice_of(at, 1),
                                                             .labels = SLICE(""),
                                                             .value = 2,
                                                             .is_counter = *at < 'a',
                                                             .is_delta = *at < 'a'};
    return telemetry_push(w->t, &id, &w->subscription, &p, w->now);
}

/* Reads lines of a scrape, and shortens them: "#a" for a type, "a/u=2" for a series of the user u. */
static const char *read_lines(struct telemetry_world *w, struct scrape *s, int lines)
{
    const char *text = "";
    struct bytes line;

    for (bytes_init(&line, w->heap); lines-- > 0 && scrape_write_next(s, &line, 1); line.len = 0)
        if (line.p[0] == '#')
            text = arena_printf(&w->arena, "%s#%c ", text, line.p[strlen("# TYPE ")]);
        else
            text = arena_printf(&w->arena, "%s%c/%c=%c ", text, line.p[0], line.p[strlen("a{user=\"")],
                                line.p[line.len - 2]);
    bytes_drop(&line);
    return text;
}

static const char *scrape(struct telemetry_world *w)
{
    struct scrape s;
    const char *text;

    telemetry_begin_scrape(w->t, &s, w->now);
    text = read_lines(w, &s, 1000);
    scrape_end(&s);
    return text;
}

/* A counter adds up its changes, a gauge has its last value, and a series ends when a push lacks it. */
TEST(telemetry, a_push_updates_the_series_of_its_client)
{
    struct telemetry_world w;

    world_init(&w);
    CHECK_OK(push(&w, "u", 1, "Abbc"));
    CHECK_STR(scrape(&w), "#A A/u=2 #b b/u=2 #c c/u=2 ");
    w.now += INTERVAL;
    CHECK_OK(push(&w, "u", 1, "Ab"));
    CHECK_STR(scrape(&w), "#A A/u=4 #b b/u=2 ");
    world_drop(&w);
}

/* After its first push, a client may send one request in each interval. An early push is counted and not stored. */
TEST(telemetry, early_requests_are_throttled)
{
    struct telemetry_world w;

    world_init(&w);
    CHECK_OK(subscribe(&w, "u", 1));
    CHECK_OK(push(&w, "u", 1, "A"));
    w.now += INTERVAL - 1;
    CHECK_EQ(subscribe(&w, "u", 1), E_THROTTLING_QUOTA_EXCEEDED);
    CHECK_EQ(push(&w, "u", 1, "A"), E_THROTTLING_QUOTA_EXCEEDED);
    w.now++;
    CHECK_OK(push(&w, "u", 1, "A"));
    CHECK_STR(scrape(&w), "#A A/u=4 ");
    CHECK_EQ(telemetry_numbers(w.t, w.now).refused_pushes, 1);
    world_drop(&w);
}

/* A user who sends the instance id of another user's client neither changes nor terminates that client. */
TEST(telemetry, an_instance_id_belongs_to_its_user)
{
    struct telemetry_world w;

    world_init(&w);
    w.terminating = true;
    CHECK_OK(push(&w, "mallory", 1, "A"));
    CHECK_EQ(push(&w, "mallory", 1, "A"), E_INVALID_REQUEST);
    CHECK_OK(push(&w, "u", 1, "A"));
    CHECK_STR(scrape(&w), "#A A/m=2 A/u=2 ");
    world_drop(&w);
}

/* A terminated client's series stay for a minute, and a silent one's for three intervals. */
TEST(telemetry, clients_expire)
{
    struct telemetry_world w;

    world_init(&w);
    CHECK_OK(push(&w, "silent", 1, "a"));
    w.terminating = true;
    CHECK_OK(push(&w, "terminated", 1, "a"));
    w.now = 59999;
    CHECK_STR(scrape(&w), "#a a/s=2 a/t=2 ");
    w.now = 3 * INTERVAL - 1;
    CHECK_STR(scrape(&w), "#a a/s=2 ");
    w.now++;
    CHECK_STR(scrape(&w), "");
    world_drop(&w);
}

/* A user who floods the broker with clients and series displaces no other user, and keeps no later one out. */
TEST(telemetry, the_largest_user_gives_way)
{
    struct telemetry_world w;
    struct telemetry_numbers n;

    world_init(&w);
    CHECK_OK(push(&w, "early", 1, "A"));
    for (int i = 0; i < 100; i++) {
        CHECK_OK(push(&w, "mallory", i, "abcdefghijklmnopqrstuvwxyz"));
        if (i == 3) /* the memory is full, but there is room for clients */
            CHECK_OK(push(&w, "late", 1, "AB"));
    }
    CHECK(strstr(scrape(&w), "#A A/e=2 A/l=2 #"));
    n = telemetry_numbers(w.t, w.now);
    CHECK(n.clients == CLIENTS && n.evicted_clients == 102 - CLIENTS && n.bytes <= BYTES &&
          n.dropped_samples > 0);
    world_drop(&w);
}

/* Series that end and begin again during a scrape don't appear twice in it. */
TEST(telemetry, a_scrape_survives_changes)
{
    struct telemetry_world w;
    struct scrape s;

    world_init(&w);
    CHECK_OK(push(&w, "u", 1, "abc"));
    CHECK_OK(push(&w, "v", 1, "bc"));
    CHECK_OK(push(&w, "w", 1, "b"));
    telemetry_begin_scrape(w.t, &s, w.now);
    CHECK_STR(read_lines(&w, &s, 4), "#a a/u=2 #b b/u=2 ");
    w.now += INTERVAL;
    CHECK_OK(push(&w, "u", 1, "c"));
    CHECK_OK(push(&w, "v", 1, "c"));
    w.now += INTERVAL;
    CHECK_OK(push(&w, "u", 1, "abc"));
    CHECK_STR(read_lines(&w, &s, 1000), "b/w=2 #c c/u=2 c/v=2 ");
    scrape_end(&s);
    world_drop(&w);
}

/* The status page gets one row for the instances that have the same name and software. */
TEST(telemetry, instances_are_summarized)
{
    struct telemetry_world w;
    struct client_summaries all;

    world_init(&w);
    CHECK_OK(push(&w, "v", 1, "a"));
    CHECK_OK(subscribe(&w, "u", 2));
    w.now = 5;
    CHECK_OK(subscribe(&w, "v", 3));
    all = telemetry_summarize(w.t, &w.arena);
    CHECK(all.n == 2 && slice_is(all.v[0].client_id, "u"));
    CHECK(all.v[1].instances == 2 && all.v[1].pushing == 1 && all.v[1].seen_at == 5);
    world_drop(&w);
}

/* A pattern that would take years for a client's id doesn't match, and the other subscriptions still apply. */
TEST(telemetry, an_expensive_pattern_does_not_match)
{
    static const char *const settings[][3] = {{"a", "match", "client_id=(a+)+[bc]|.*"},
                                              {"a", "metrics", "*"},
                                              {"b", "match", "client_id=a+"},
                                              {"b", "metrics", "x"},
                                              {"b", "interval.ms", "-1"}};
    const struct client_identity id =
        identity("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", 1);
    struct small_world w;
    const struct config *config = small_config(&w, "");
    struct free_list free_list;
    struct subscription s;
    struct image *image;
    struct arena arena;

    arena_init(&arena, w.heap, SIZE_MAX);
    free_list_init(&free_list, w.heap);
    image = image_new(&free_list);
    CHECK(!subscriptions_exist(image));
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        const struct meta_record r = {.type = RECORD_CONFIG,
                                      .config = {.resource_type = CONFIG_CLIENT_METRICS,
                                                 .resource_name = SLICE(settings[i][0]),
                                                 .name = SLICE(settings[i][1]),
                                                 .value = SLICE(settings[i][2])}};

        image_replay(image, &free_list, &r);
    }
    s = subscription_match(image, config, &id, &arena);
    CHECK(s.metrics.n == 1 && slice_is(s.metrics.v[0], "x"));
    CHECK_EQ(s.interval_ms, 300000); /* the invalid stored value is ignored */
    heap_drop(w.heap);
}
