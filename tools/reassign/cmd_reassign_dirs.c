/* The part of `weir reassign-partitions` that moves replicas between the log directories of a broker. */
#include "base/time.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "tools/cli/screen.h"
#include "tools/reassign/cmd_reassign.h"
#include <stdlib.h>

enum { TRY_AGAIN_MS = 100 };

/* A replica and its new directory. */
struct dir_move {
    struct slice topic;
    int32_t partition, broker;
    struct slice dir;
    bool started;
};

static int move_order(const void *a, const void *b)
{
    const struct dir_move *x = a, *y = b;
    int by_topic = slice_cmp(x->topic, y->topic);

    if (x->broker != y->broker)
        return x->broker < y->broker ? -1 : 1;
    return by_topic ? by_topic : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Returns the *n replicas for which `target` names a directory, sorted by broker, topic and partition. */
static struct dir_move *list_dir_moves(struct tool *t, const struct assignments *target, int *n)
{
    size_t capacity = 1;

    each (p, *target)
        capacity += (size_t)p->n;
    struct dir_move *v = arena_array(&t->arena, struct dir_move, capacity);
    *n = 0;
    each (p, *target)
        for (int k = 0; k < p->n; k++)
            if (p->dirs[k].p)
                v[(*n)++] = (struct dir_move){.topic = p->topic,
                                              .partition = p->partition,
                                              .broker = p->replicas[k],
                                              .dir = p->dirs[k]};
    qsort(v, (size_t)*n, sizeof(*v), move_order);
    return v;
}

bool dirs_throttle_moves(struct tool *t, const struct assignments *target, int64_t rate)
{
    int n;
    int n_changes = 0;
    const struct dir_move *v = list_dir_moves(t, target, &n);
    struct setting_change *c = arena_array(&t->arena, struct setting_change, n + 1);

    for (int i = 0; i < n; i++)
        if (i == 0 || v[i].broker != v[i - 1].broker)
            c[n_changes++] =
                (struct setting_change){SETTING_BROKER, SLICE(arena_printf(&t->arena, "%d", v[i].broker)),
                                        SLICE("replica.alter.log.dirs.io.max.bytes.per.second"),
                                        SLICE(arena_printf(&t->arena, "%lld", (long long)rate))};
    return settings_change(t, c, n_changes, false);
}

static struct client_call *queue_dir_move(struct tool *t, const struct dir_move *m)
{
    struct AlterReplicaLogDirsRequest *in = session_request(t, API_AlterReplicaLogDirs);
    struct arena *a = session_arena(t);

    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDir, in->dirs, 1);
    in->dirs.v[0].path = m->dir;
    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic, in->dirs.v[0].topics, 1);
    in->dirs.v[0].topics.v[0].name = m->topic;
    in->dirs.v[0].topics.v[0].partitions.v = arena_alloc(a, sizeof(int32_t));
    in->dirs.v[0].topics.v[0].partitions.v[0] = m->partition;
    in->dirs.v[0].topics.v[0].partitions.n = 1;
    return session_queue_call(t, client_node(m->broker), API_AlterReplicaLogDirs, in);
}

/* Tries to start all moves. Returns the number of those that have to wait because the broker doesn't have the
 * replica yet. */
static int try_start_moves(struct tool *t, struct dir_move *v, int n)
{
    struct client_call **calls = arena_array(&t->arena, struct client_call *, n + 1);
    int left = 0;

    for (int i = 0; i < n; i++)
        if (!v[i].started)
            calls[i] = queue_dir_move(t, &v[i]);
    session_wait(t);
    for (int i = 0; i < n && !t->ended; i++) {
        if (!calls[i])
            continue;
        const struct AlterReplicaLogDirsResponse *out = tool_response_or_fail(t, calls[i]);
        if (!out || out->results.n != 1 || out->results.v[0].partitions.n != 1)
            continue;
        int16_t code = out->results.v[0].partitions.v[0].error_code;
        v[i].started = code == 0;
        left += code == err_wire(E_REPLICA_NOT_AVAILABLE);
        if (code && code != err_wire(E_REPLICA_NOT_AVAILABLE))
            tool_fail(t, "%.*s-%d on broker %d can't be moved to %.*s: %s", STR(v[i].topic), v[i].partition,
                      v[i].broker, STR(v[i].dir), tool_error_text(t, code, SLICE_NULL));
        if (v[i].started)
            rows_printf(
                &t->rows,
                "Successfully started moving log directory to %.*s for replica %.*s-%d with broker %d \n",
                STR(v[i].dir), STR(v[i].topic), v[i].partition, v[i].broker);
    }
    return left;
}

static bool moves_start_all(struct tool *t, struct dir_move *v, int n)
{
    int64_t until = session_now(t) + flag_number(&t->flags, "timeout") * NS_PER_MS;
    int left = n ? try_start_moves(t, v, n) : 0;

    while (left && !t->ended) {
        if (session_now(t) >= until) {
            tool_fail(t,
                      "%d moves between directories could not start in time, because their replicas aren't "
                      "on these brokers yet; run --execute with --additional later",
                      left);
            break;
        }
        session_pause(t, TRY_AGAIN_MS);
        left = try_start_moves(t, v, n);
    }
    return !t->ended;
}

bool dirs_start_moves(struct tool *t, const struct assignments *target)
{
    int n;
    struct dir_move *v = list_dir_moves(t, target, &n);

    return moves_start_all(t, v, n);
}

static const struct view_replica *find_moved_replica(const struct view *v, const struct dir_move *m)
{
    const struct view_partition *p = view_partition(v, m->topic, m->partition);

    return p ? view_replica(p, m->broker) : NULL;
}

bool dirs_cancel_moves(struct tool *t, const struct view *view, const struct assignments *target)
{
    int n;
    int active = 0;
    struct dir_move *v = list_dir_moves(t, target, &n);

    for (int i = 0; i < n; i++) {
        const struct view_replica *r = find_moved_replica(view, &v[i]);

        if (r && r->next.p) {
            v[active] = v[i];
            v[active++].dir = r->dir; /* moving a replica to its current directory cancels the move */
        }
    }
    if (active)
        return moves_start_all(t, v, active);
    /* Kafka's tool prints no newline here */
    rows_printf(&t->rows, "None of the specified partition moves are active.");
    if (!t->as_script)
        rows_printf(&t->rows, "\n");
    return true;
}

bool dirs_report_moves(struct tool *t, const struct view *view, const struct assignments *target)
{
    int n;
    struct dir_move *v = list_dir_moves(t, target, &n);
    bool moving = false;

    for (int i = 0; i < n; i++) {
        const struct view_replica *r = find_moved_replica(view, &v[i]);
        const char *name = arena_printf(&t->arena, "%.*s-%d", STR(v[i].topic), v[i].partition);
        const char *to = arena_str(&t->arena, v[i].dir);

        moving = moving || (r && r->next.p);
        if (!r)
            rows_printf(&t->rows, "Partition %s cannot be found in any live log directory on broker %d.\n",
                        name, v[i].broker);
        else if (!r->dir.p)
            rows_printf(
                &t->rows,
                "Partition %s is not found in any live log dir on broker %d. There is likely an offline log "
                "directory on the broker.\n",
                name, v[i].broker);
        else if (r->next.p && slice_eq(r->next, v[i].dir))
            rows_printf(&t->rows, "Reassignment of replica %s-%d is still in progress.\n", name, v[i].broker);
        else if (r->next.p)
            rows_printf(&t->rows, "Partition %s on broker %d is being moved to log dir %.*s instead of %s.\n",
                        name, v[i].broker, STR(r->next), to);
        else if (slice_eq(r->dir, v[i].dir))
            rows_printf(&t->rows, "Reassignment of replica %s-%d completed successfully.\n", name,
                        v[i].broker);
        else
            rows_printf(&t->rows, "Partition %s on broker %d is not being moved from log dir %.*s to %s.\n",
                        name, v[i].broker, STR(r->dir), to);
    }
    if (n == 0 && !screen_is_terminal(t))
        rows_printf(&t->rows, "\n");
    return moving;
}
