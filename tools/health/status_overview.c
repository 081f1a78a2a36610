#include "tools/health/status_overview.h"
#include "cluster/overview.h"
#include "tools/client/session.h"

static void quorum_write(struct json *j, const struct view *v)
{
    json_open(j, "quorum", '{');
    json_int(j, "leader", v->controller);
    json_open(j, "voters", '[');
    for (int i = 0; i < v->n_voters; i++) {
        json_open(j, NULL, '{');
        json_int(j, "id", v->voters[i].id);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void brokers_write(struct json *j, const struct view *v)
{
    json_open(j, "brokers", '[');
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        json_open(j, NULL, '{');
        json_int(j, "id", b->id);
        json_text(j, "host", b->host);
        json_int(j, "port", b->port);
        json_text(j, "rack", b->rack);
        json_bool(j, "down", is_broker_down(v, b));
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* ---- nodes ---- */

static bool has_name(struct view_names names, struct slice name)
{
    each_value (known, names)
        if (slice_eq(known, name))
            return true;
    return false;
}

static void dirs_write(struct json *j, const struct view_broker *b)
{
    json_open(j, "dirs", '[');
    for (const struct view_dir *d = b->dirs; d < b->dirs + b->n_dirs; d++) {
        json_open(j, NULL, '{');
        json_text(j, "path", d->path);
        json_bool(j, "offline", d->error != 0);
        json_bool(j, "full", has_name(b->full_dirs, d->path));
        json_bool(j, "hanging", has_name(b->hanging_dirs, d->path));
        overview_write_space(j, d->total, d->usable);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void replicas_write(struct json *j, const struct view *v, int32_t broker)
{
    int64_t led = 0;
    int64_t replicas = 0;
    int64_t size = 0;

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        const struct view_replica *r = view_replica(p, broker);

        led += p->leader == broker;
        replicas += r != NULL;
        size += r && r->size > 0 ? r->size : 0;
    }
    json_int(j, "led", led);
    json_int(j, "replicas", replicas);
    json_int(j, "size", size);
}

static void broker_node_write(struct json *j, const struct view *v, const struct view_broker *b)
{
    json_open(j, NULL, '{');
    json_int(j, "id", b->id);
    json_bool(j, "kafka", b->program == PROGRAM_KAFKA);
    if (b->fenced || b->silent) {
        json_str(j, "error", b->fenced ? "it serves no clients" : "it hasn't described its log directories");
    } else {
        json_text(j, "version", b->version);
        replicas_write(j, v, b->id);
        dirs_write(j, b);
    }
    json_close(j, '}');
}

/* Writes a controller that is no broker. A client can't reach such a node, so its state is what the active
 * controller reports about it. */
static void controller_node_write(struct json *j, const struct view *v, const struct view_voter *voter)
{
    json_open(j, NULL, '{');
    json_int(j, "id", voter->id);
    json_bool(j, "kafka", v->controllers_program == PROGRAM_KAFKA);
    if (v->controller < 0) {
        json_str(j, "state", "unknown");
        json_str(j, "error", "only an active controller can tell the state of this node");
    } else if (voter->id != v->controller &&
               voter->caught_up_ms < v->now_ms - finding_kinds[FINDING_VOTER_BEHIND].limit) {
        json_str(j, "state", "behind");
        json_str(j, "error", "it doesn't keep up with the active controller, and may be down");
    }
    json_close(j, '}');
}

static void nodes_write(struct json *j, const struct view *v)
{
    json_open(j, "nodes", '[');
    for (int i = 0; i < v->n_brokers; i++)
        broker_node_write(j, v, &v->brokers[i]);
    for (int i = 0; i < v->n_voters; i++)
        if (!view_broker(v, v->voters[i].id))
            controller_node_write(j, v, &v->voters[i]);
    json_close(j, ']');
}

/* ---- partitions ---- */

static bool is_moving(const struct view_partition *p)
{
    for (int i = 0; i < p->n; i++)
        if (p->v[i].adding || p->v[i].removing)
            return true;
    return false;
}

static void move_write(struct json *j, const struct view_partition *p)
{
    json_open(j, NULL, '{');
    json_text(j, "topic", p->topic);
    json_int(j, "partition", p->id);
    json_open(j, "from", '[');
    for (int i = 0; i < p->n; i++)
        if (p->v[i].removing)
            json_int(j, NULL, p->v[i].broker);
    json_close(j, ']');
    json_open(j, "to", '[');
    for (int i = 0; i < p->n; i++)
        if (p->v[i].adding)
            json_int(j, NULL, p->v[i].broker);
    json_close(j, ']');
    json_close(j, '}');
}

static void partitions_write(struct json *j, const struct view *v)
{
    json_int(j, "topicCount", view_count_topics(v));
    json_int(j, "partitionCount", v->n_partitions);
    json_int(j, "moveCount", v->moving);
    json_open(j, "moves", '[');
    for (int i = 0, n = 0; i < v->n_partitions && n < OVERVIEW_MOVES_MAX; i++)
        if (is_moving(&v->partitions[i])) {
            move_write(j, &v->partitions[i]);
            n++;
        }
    json_close(j, ']');
}

void status_overview_print(struct tool *t, const struct view *v, const struct diagnosis *d)
{
    struct json j = {.out = &t->out};

    json_open(&j, NULL, '{');
    json_int(&j, "now", io_wall_ms(t->io));
    overview_write_findings(&j, d, (const int64_t[FINDING_KINDS]){0});
    if (!v->forbidden) {
        quorum_write(&j, v);
        brokers_write(&j, v);
        nodes_write(&j, v);
        partitions_write(&j, v);
        overview_write_backup(&j, v);
        if (v->balancer && v->n_brokers > 1)
            overview_write_balancer(&j, session_arena(t), v->balancer);
    }
    json_close(&j, '}');
    bytes_printf(&t->out, "\n");
}
