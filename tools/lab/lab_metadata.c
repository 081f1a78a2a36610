/* `weir lab start --metadata COPY`: starts a cluster on this machine with the nodes, topics and settings of
 * another one, but without its records, to rehearse an upgrade.
 *
 *  1. The new cluster has an id of its own, and its nodes know only addresses on 127.0.0.1. So it can't reach
 *     the original cluster, and can't be mistaken for a part of it.
 *  2. The copy is never changed. The first controller starts from a snapshot of the copy as the only voter,
 *     as after `weir quorum recover`. The other controllers join it.
 *  3. Each broker keeps the ids of its log directories, because the metadata assigns partitions to these
 *     ids. */
#include "log/dir/dir.h"
#include "metadata/topic_name.h"
#include "quorum/metadata_snapshot.h"
#include "tools/lab/lab.h"
#include "tools/metadata/walk.h"
#include "tools/node/storage.h"

/* ---- the nodes ---- */

/* Adds a node to the lab. A node that is both broker and controller is added only once. Returns false if the
 * lab has no room for the node. */
static bool add_or_update_node(struct lab *lab, int32_t id, uint16_t port, bool votes)
{
    each (n, *lab)
        if (n->id == id) {
            n->votes |= votes;
            return true;
        }
    if (lab->n == LAB_NODES_MAX)
        return false;
    lab_node_init(lab, &lab->v[lab->n], id, (uint16_t)(port + 2 * lab->n), votes);
    lab->n++;
    return true;
}

/* Adds the controllers and brokers of the copy to the lab, and checks that weir can run them. Controllers
 * register only from metadata.version 3.7-IV0 on. If the copy has no controllers, the first brokers become
 * the voters. */
static bool nodes_find(struct lab *lab, const struct image *image, uint16_t port)
{
    const struct image_broker *b;
    const struct image_controller *c;
    struct image_features features = image_features_all(image);
    const struct image_feature *f;
    bool registered = image->controllers.count > 0;
    bool fits = true;

    for (struct image_controllers w = image_controllers_all(image); (c = image_controllers_next(&w));)
        fits &= add_or_update_node(lab, c->reg.id, port, true);
    for (struct image_brokers w = image_brokers_all(image); (b = image_brokers_next(&w));)
        fits &= add_or_update_node(lab, b->reg.id, port, !registered && lab->n < LAB_VOTERS);
    /* Find the first feature that weir doesn't know. */
    while ((f = image_features_next(&features)) && feature_find(f->name))
        continue;
    if (f)
        tool_fail(lab->t,
                  "the copy is from Apache Kafka and has the feature %.*s, which weir doesn't support",
                  STR(f->name));
    else if (lab->n == 0)
        tool_fail(lab->t, "the copy has no nodes");
    else if (!fits)
        tool_fail(lab->t, "the copy has more than the %d nodes that `weir lab` can run", LAB_NODES_MAX);
    return !lab->t->ended;
}

/* ---- the metadata ---- */

static struct endpoint *local_endpoint(struct lab *lab, const char *name, int port)
{
    struct endpoint *e = arena_alloc(&lab->t->arena, sizeof(*e));

    *e = (struct endpoint){.name = SLICE(name), .host = SLICE("127.0.0.1"), .port = (uint16_t)port};
    return e;
}

/* Returns the copy's metadata with addresses on 127.0.0.1 for all nodes, so that the lab can't reach the
 * original cluster. */
static struct image *image_with_local_endpoints(struct lab *lab, const struct image *copy,
                                                struct free_list *g)
{
    struct image *draft = image_draft(copy, g);
    struct meta_record r;

    each (n, *lab) {
        const struct image_broker *b = image_broker(copy, n->id);
        const struct image_controller *c = image_controller(copy, n->id);

        if (b) {
            r = (struct meta_record){.type = RECORD_REGISTER_BROKER, .register_broker = b->reg};
            r.register_broker.endpoints = local_endpoint(lab, "PLAINTEXT", n->port);
            r.register_broker.n_endpoints = 1;
            image_replay(draft, g, &r);
        }
        if (c) {
            r = (struct meta_record){.type = RECORD_REGISTER_CONTROLLER, .register_controller = c->reg};
            r.register_controller.endpoints = local_endpoint(lab, "CONTROLLER", n->port + 1);
            r.register_controller.n_endpoints = 1;
            image_replay(draft, g, &r);
        }
    }
    draft->offset = copy->offset;
    draft->epoch = copy->epoch;
    draft->append_ms = copy->append_ms;
    image_seal(draft);
    return draft;
}

/* Writes the image as a snapshot into the node's metadata directory, with that node as the only voter. */
static bool snapshot_write(struct lab *lab, const struct lab_node *n, const struct image *image)
{
    struct tool *t = lab->t;
    const char *data = arena_printf(&t->arena, "%s/data", n->dir);
    const char *dir = arena_printf(&t->arena, "%s/" METADATA_TOPIC "-0", data);
    struct voters voters = {.n = 1, .kraft_version = 1, .index = 1, .configuration_index = 1};
    struct metadata_snapshot_writer w;
    struct log_meta meta;
    bool more = true;
    enum err err = log_meta_read(t->io, data, &meta);

    if (!err)
        err = dir_make(t->io, dir);
    voters.v[0] = (struct voter){.server_id = voter_added_server_id(&meta.directory_id),
                                 .node = n->id,
                                 .directory_id = meta.directory_id};
    metadata_snapshot_start(&w, t->io, dir, meta.cluster_id,
                            (struct snapshot_id){image->offset + 1, image->epoch}, image, &voters);
    while (!err && more)
        err = metadata_snapshot_write_next(&w, &more);
    metadata_snapshot_end(&w);
    if (err)
        tool_fail(t, "%s: the metadata can't be written: %s", dir, err_text(err));
    return !err;
}

/* ---- the directories ---- */

static const char *log_dir(struct lab *lab, const struct lab_node *n, int i)
{
    return i == 0 ? arena_printf(&lab->t->arena, "%s/data", n->dir)
                  : arena_printf(&lab->t->arena, "%s/data-%d", n->dir, i + 1);
}

/* Creates a node whose log directories have the ids in `dirs`, which is empty if the broker registered
 * without any. */
static bool node_make(struct lab *lab, struct lab_node *n, const char *cluster_id, const char *quorum,
                      struct uuids dirs, const struct flag_value *sets)
{
    struct tool *t = lab->t;
    const char *settings = lab_settings_text(lab, n, lab->n, quorum, sets);
    const char *all = "log.dirs=";

    for (int i = 0; i < dirs.n; i++)
        all = arena_printf(&t->arena, "%s%s%s", all, i ? "," : "", log_dir(lab, n, i));
    if (dirs.n > 1)
        settings = arena_printf(&t->arena, "%s%s\n", settings, all);
    if (!lab_node_create(lab, n, &(struct lab_plan){.cluster_id = cluster_id, .settings = settings}))
        return false;
    for (int i = 0; i < dirs.n; i++) {
        const char *dir = log_dir(lab, n, i);
        struct log_meta meta;
        enum err err = log_meta_read(t->io, dir, &meta);

        meta.directory_id = dirs.v[i];
        if (!err)
            err = log_meta_write(t->io, dir, &meta);
        if (err) {
            tool_fail(t, "%s/meta.properties: %s", dir, err_text(err));
            return false;
        }
    }
    return true;
}

static bool create_nodes_from_image(struct lab *lab, const struct image *copy, struct free_list *g,
                                    const struct flag_value *sets)
{
    struct tool *t = lab->t;
    char cluster_id[UUID_TEXT_LEN + 1];
    const struct lab_node *first = &lab->v[0];
    const char *quorum = arena_printf(&t->arena,
                                      "controller.quorum.bootstrap.servers=127.0.0.1:%d\n"
                                      "controller.quorum.auto.join.enable=true",
                                      first->port + 1);

    storage_random_uuid(t, cluster_id);
    each (n, *lab) {
        const struct image_broker *b = image_broker(copy, n->id);

        if (!node_make(lab, n, cluster_id, quorum, b ? b->reg.dirs : (struct uuids){0}, sets))
            return false;
    }
    struct image *image = image_with_local_endpoints(lab, copy, g);
    const bool done = snapshot_write(lab, first, image);
    image_unref(image, g);
    return done;
}

bool lab_create_from(struct lab *lab, const char *copy, uint16_t port, const struct flag_value *sets)
{
    struct meta_location place;
    struct meta_walk w;
    bool done = false;

    if (!meta_location_find(lab->t, copy, &place) || !meta_walk_open(&w, lab->t, &place, META_END, false))
        return false;
    struct image *image = meta_walk_to(&w, META_END);
    if (image) {
        done = nodes_find(lab, image, port) && create_nodes_from_image(lab, image, &w.state.free_list, sets);
        image_unref(image, &w.state.free_list);
    }
    meta_walk_close(&w);
    return done;
}
