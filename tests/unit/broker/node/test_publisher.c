/* A metadata image reaches every loop before any response that depends on it. */
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/node/publisher.h"
#include "metadata/decide/decide.h"
#include "proto/schema/CreateTopics.h"
#include "tests/unit/broker/support/node_world.h"

enum { LOOPS_MAX = 16 };

/* Checks from one loop whether its image has the topic. */
struct image_check {
    struct msg msg;
    struct creation *creation;
    const struct image *const *image;
};

/* Creates a topic from a NET loop, like a request. */
struct creation {
    struct msg go;
    struct control_call call;
    struct arena arena;
    struct CreateTopicsResponse out;
    struct net_loop *net;
    struct image_check checks[LOOPS_MAX];
    int n_checks, n_found, n_checked;
    char name[16];
};

static void check_image(struct msg *msg)
{
    struct image_check *l = container_of(msg, struct image_check, msg);

    l->creation->n_checked++;
    l->creation->n_found += image_topic_by_name(*l->image, SLICE(l->creation->name)) != NULL;
}

/* Checks the loop of the request at once, and the others as soon as a message from it has arrived. */
static void on_created(struct control_call *call)
{
    struct creation *a = call->arg;
    struct node *n = a->net->node;

    CHECK(!call->err && a->out.topics.n == 1 && a->out.topics.v[0].error_code == 0);
    CHECK(image_topic_by_name(a->net->image, SLICE(a->name)));
    for (int i = 0; i < n->n_net; i++) {
        struct image_check *l = &a->checks[a->n_checks++];
        *l = (struct image_check){.creation = a};
        l->image = &n->net[i]->image;
        loop_post(n->net[i]->loop, &l->msg, check_image);
    }
}

static bool is_checked(void *arg)
{
    const struct creation *a = arg;

    return a->n_checks > 0 && a->n_checked == a->n_checks;
}

static void create_topic(struct msg *msg)
{
    struct creation *a = container_of(msg, struct creation, go);

    proto_defaults(&CreateTopicsResponse_type, &a->out);
    a->call = (struct control_call){.node = a->net->node,
                                    .back = a->net->loop,
                                    .api_key = API_CreateTopics,
                                    .decide = decide_create_topics,
                                    .in = BUILD_REQUEST(&a->arena, CreateTopics, .topic = a->name),
                                    .out = &a->out,
                                    .version = 7,
                                    .arena = &a->arena,
                                    .done = on_created,
                                    .arg = a};
    control_start_call(&a->call);
}

/* When a topic's creation is acknowledged, the responding thread already sees the topic in its metadata. So does every thread that then
 * gets a message from it. */
TEST(publisher, new_metadata_is_visible_before_the_response)
{
    static const char *const sets[] = {"num.serving.threads=3"};

    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct node_world *w = node_world_new(seed, 1, sets, 1);
        struct node *n = w->whole->node;

        for (int i = 0; i < n->n_net; i++) {
            struct creation a = {.net = n->net[i]};
            snprintf(a.name, sizeof(a.name), "t-%d", i);
            arena_init(&a.arena, n->heap, SIZE_MAX);
            loop_post(a.net->loop, &a.go, create_topic);
            node_run(w, 1000);
            CHECK(a.n_checks == n->n_net && a.n_checked == a.n_checks);
            CHECK_EQ(a.n_found, a.n_checks);
            arena_drop(&a.arena);
        }
        node_world_drop(w);
    }
}

/* ---- many in a row ---- */

/* A DISK loop without requests. */
struct idle_loop {
    struct node *node;
    struct loop *loop;
    struct image_slot slot;
    int adopted;
    int64_t offset;
    struct publisher *publisher; /* only if the test has its own */
    struct free_list garbage;
};

static void idle_loop_adopted(struct image_slot *slot, const struct published *old,
                              const struct published *now)
{
    struct idle_loop *r = container_of(slot, struct idle_loop, slot);

    r->adopted++;
    r->offset = now->image->offset;
}

static void idle_loop_begin(struct loop *loop, void *arg)
{
    struct idle_loop *r = arg;

    control_add_image_slot(r->node->control, &r->slot, r->loop, false, idle_loop_adopted);
}

static bool has_newest(void *arg)
{
    const struct idle_loop *r = arg;

    return r->offset == control_image(r->node->control)->offset;
}

/* During a burst of metadata changes, an idle event loop thread isn't woken for each change, but it soon has the newest metadata. */
TEST(publisher, idle_threads_are_not_woken_for_each_metadata_change)
{
    enum { TOPICS = 60, SOON_NS = 7000000 };
    struct node_world *w = node_world_new(3, 1, NULL, 0);
    struct node *n = w->whole->node;
    struct idle_loop r = {.node = n, .loop = loop_start(n->io, LOOP_DISK, "rester")};

    CHECK(sim_call(w->sim, n->io, LOOP_DISK, idle_loop_begin, &r));
    for (int i = 0; i < TOPICS; i++) {
        struct creation a = {.net = n->net[0]};
        snprintf(a.name, sizeof(a.name), "t-%d", i);
        arena_init(&a.arena, n->heap, SIZE_MAX);
        loop_post(a.net->loop, &a.go, create_topic);
        CHECK(sim_run(w->sim, is_checked, &a, 1000000000));
        arena_drop(&a.arena);
    }
    CHECK(sim_run(w->sim, has_newest, &r, SOON_NS));
    CHECK(r.adopted > 0 && r.adopted < TOPICS / 2);
    node_world_crash(w, SIM_PROCESS); /* nobody stops this loop */
    node_world_drop(w);
}

static void publish_three_images(struct loop *loop, void *arg)
{
    struct idle_loop *r = arg;

    r->publisher = publisher_new(r->node, loop, &r->garbage, r->node->config);
    publisher_add_slot(r->publisher, &r->slot, r->loop, false, idle_loop_adopted);
    for (int offset = 1; offset <= 3; offset++) {
        struct image *image = image_new(&r->garbage);

        image->offset = offset;
        image_seal(image);
        publisher_publish(r->publisher, image);
        image_unref(image, &r->garbage);
    }
}

/* A loop that starts late skips images, but not the first. It would otherwise miss that a topic was deleted during the start. */
TEST(publisher, a_loop_skips_no_first_image)
{
    struct node_world *w = node_world_new(3, 1, NULL, 0);
    struct node *n = w->whole->node;
    struct idle_loop r = {.node = n, .loop = loop_start(n->io, LOOP_DISK, "late")};

    free_list_init(&r.garbage, n->heap);
    CHECK(sim_call(w->sim, n->io, LOOP_DISK, publish_three_images, &r));
    node_run(w, 100);
    CHECK_EQ(r.adopted, 2);
    CHECK_EQ(r.offset, 3);
    node_world_crash(w, SIM_PROCESS); /* nobody stops this loop */
    node_world_drop(w);
}
