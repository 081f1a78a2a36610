#include "tests/sim/node/weir_node.h"
#include "base/check.h"
#include "broker/control/controller/control_internal.h"
#include "log/dir/dir.h"
#include <stdio.h>
#include <string.h>

enum { SETS_MAX = 96, DIRS_MAX = 4, WORDS = 64 };
static const int64_t EXIT_NS =
    100000000; /* from the server's `stopped` callback to the end of its last loop */

static const char *no_env(void *arg, const char *name)
{
    return NULL;
}

static enum err no_file(void *arg, const char *path, struct bytes *to)
{
    return E_NOENT;
}

static void warned(void *arg, const char *line)
{
    fprintf(stderr, "settings: %s\n", line);
}

/* ---- settings and format ---- */

static void settings_load(struct weir_node *w)
{
    const struct config_world world = {.env = no_env, .read = no_file, .warn = warned};
    static const struct {
        const char *roles, *listeners, *advertised;
    } as[] = {[WEIR_NODE_BOTH] = {"broker,controller", "PLAINTEXT://:9092,CONTROLLER://:9093", "PLAINTEXT"},
              [WEIR_NODE_BROKER] = {"broker", "PLAINTEXT://:9092", "PLAINTEXT"},
              [WEIR_NODE_CONTROLLER] = {"controller", "CONTROLLER://:9093", "CONTROLLER"}};
    char quorum[WORDS];
    const char *all[SETS_MAX] = {
        "controller.listener.names=CONTROLLER", quorum, "offsets.topic.replication.factor=1",
        "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"};
    struct config_load from = {.world = &world, .sets = all};
    char dirs[DIRS_MAX * 16] = "log.dirs=", id[WORDS], advertised_setting[WORDS], roles[WORDS],
                         listeners[WORDS];
    struct bytes why;
    int n = 5;

    for (int i = 0; i < w->n_dirs; i++)
        snprintf(dirs + strlen(dirs), sizeof(dirs) - strlen(dirs), "%s/data/%d", i ? "," : "", i);
    snprintf(id, sizeof(id), "node.id=%d", w->id);
    if (w->role == WEIR_NODE_BROKER)
        snprintf(quorum, sizeof(quorum), "controller.quorum.bootstrap.servers=localhost:9093");
    else
        snprintf(quorum, sizeof(quorum), "controller.quorum.voters=%d@localhost:9093", w->id);
    all[n++] = dirs;
    all[n++] = id;
    snprintf(advertised_setting, sizeof(advertised_setting), "advertised.listeners=%s://10.0.0.%d:%d",
             as[w->role].advertised, w->id,
             w->role == WEIR_NODE_CONTROLLER ? WEIR_NODE_CONTROL_PORT : WEIR_NODE_PORT);
    snprintf(roles, sizeof(roles), "process.roles=%s", as[w->role].roles);
    snprintf(listeners, sizeof(listeners), "listeners=%s", as[w->role].listeners);
    all[n++] = advertised_setting;
    all[n++] = roles;
    all[n++] = listeners;
    ASSERT(n + w->sets.n <= SETS_MAX);
    for (int i = 0; i < w->sets.n; i++)
        all[n++] = w->sets.v[i];
    from.n_sets = n;
    bytes_init(&why, w->heap);
    if (config_load(w->heap, &from, &why, &w->config) != E_OK) {
        fprintf(stderr, "%.*s\n", STR(why));
        ASSERT(false);
    }
    bytes_drop(&why);
}

void weir_node_set(struct weir_node *w, const char *setting)
{
    ASSERT(!w->io);
    for (int i = w->sets.n; i-- > 0;)
        if (strncmp(w->sets.v[i], setting, strcspn(setting, "=") + 1) == 0)
            vector_remove(&w->sets, i, 1);
    *vector_add(w->heap, &w->sets) = heap_str(w->heap, SLICE(setting));
    config_drop(w->config);
    settings_load(w);
}

/* Writes what `weir format` would, durably. */
void weir_node_dir(struct weir_node *w, const char *dir, uint8_t mark)
{
    char path[WORDS], text[256], uuid[UUID_TEXT_LEN + 1];
    struct uuid id = {0};

    memset(id.b, mark, sizeof(id.b)); /* each node and each new disk get their own id */
    id.b[0] = (uint8_t)(id.b[0] + w->id - 1);
    id.b[1] = (uint8_t)(id.b[1] + w->disks);
    uuid_text(id, uuid);
    snprintf(path, sizeof(path), "%s/meta.properties", dir);
    snprintf(text, sizeof(text), "#\nversion=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", w->cluster_id,
             w->id, uuid);
    ASSERT(sim_file_put(w->s, w->id, path, text, strlen(text)) == E_OK);
}

static void dirs_format(struct weir_node *w)
{
    for (int i = 0; i < w->n_dirs; i++) {
        char dir[WORDS];
        snprintf(dir, sizeof(dir), "/data/%d", i);
        weir_node_dir(w, dir, (uint8_t)(0x11 + i));
    }
}

void weir_node_new_disk(struct weir_node *w)
{
    sim_disk_new(w->s, w->id);
    w->disks++;
    dirs_format(w);
}

struct weir_node *weir_node_new(struct sim *s, int id, int n_dirs, const char *const *sets, int n_sets)
{
    return weir_node_new_as(s, id, WEIR_NODE_BOTH, n_dirs, sets, n_sets);
}

struct weir_node *weir_node_new_as(struct sim *s, int id, enum weir_node_role role, int n_dirs,
                                   const char *const *sets, int n_sets)
{
    struct heap *heap = heap_new(true); /* tracked, because a crashed run leaves derived settings in it */
    struct weir_node *w = heap_alloc(heap, sizeof(*w));

    ASSERT(n_dirs <= DIRS_MAX);
    *w = (struct weir_node){
        .s = s, .id = id, .role = role, .heap = heap, .cluster_id = WEIR_NODE_CLUSTER_ID, .n_dirs = n_dirs};
    for (int i = 0; i < n_sets; i++)
        *vector_add(heap, &w->sets) = heap_str(heap, SLICE(sets[i]));
    settings_load(w);
    (void)sim_node(s, id); /* starting the machine once creates its disk */
    sim_exit(s, id);
    dirs_format(w);
    return w;
}

/* ---- starting and stopping ---- */

static void on_serving(void *arg)
{
    struct weir_node *w = arg;

    w->ready = true;
}

/* The judges watch a node from the moment at which it serves. A test finds the announcement in the node's log. */
static void on_announced(void *arg, const struct addr *bound, int n_bound)
{
}

static void on_stopped(void *arg, enum err why, const char *text)
{
    struct weir_node *w = arg;

    w->stopped = true;
    w->ready = false;
    w->stopped_at = sim_now(w->s);
    w->why = why;
    snprintf(w->text, sizeof(w->text), "%s", text);
    sim_note(w->s, "node %d stopped: %s", w->id, text);
}

static void begin(struct weir_node *w);

/* Restarts the server as its process does, with the same settings. */
static void on_restart(void *arg)
{
    struct weir_node *w = arg;

    sim_note(w->s, "node %d starts again", w->id);
    begin(w);
}

static void begin(struct weir_node *w)
{
    struct server_options o = {.config = w->config,
                               .serving = on_serving,
                               .ready = on_announced,
                               .stopped = on_stopped,
                               .restart = on_restart,
                               .arg = w};

    w->ready = w->stopped = false;
    w->why = E_OK;
    w->lives++;
    if (w->begins)
        w->begins(w->begins_arg, w->id);
    w->node = server_start(w->io, &o);
}

void weir_node_start(struct weir_node *w)
{
    ASSERT(!w->io);
    if (w->prepare)
        w->prepare(w->prepare_arg, w->id);
    w->io = sim_node(w->s, w->id);
    begin(w);
}

void weir_node_stop(struct weir_node *w)
{
    if (!w->stopped) /* otherwise it is already exiting */
        sim_signal(w->s, w->id);
}

void weir_node_crash(struct weir_node *w, enum sim_crash how)
{
    if (w->io && sim_up(w->s, w->id))
        sim_crash(w->s, w->id, how);
    w->io = NULL;
    w->node = NULL;
    w->ready = false;
}

const struct control *weir_node_control(const struct weir_node *w)
{
    const struct control *c = w->io && !w->stopped ? w->node->control : NULL;

    return c && !c->stopped ? c : NULL;
}

bool weir_node_ready(void *arg)
{
    return ((struct weir_node *)arg)->ready;
}

bool weir_node_up(void *arg)
{
    const struct weir_node *w = arg;

    return w->ready || w->stopped || !w->io || !sim_up(w->s, w->id);
}

bool weir_node_over(void *arg)
{
    struct weir_node *w = arg;

    if (!w->io)
        return true;
    if (!w->stopped || sim_now(w->s) < w->stopped_at + EXIT_NS)
        return false;
    sim_exit(w->s, w->id);
    w->io = NULL;
    w->node = NULL;
    return true;
}

void weir_node_drop(struct weir_node *w)
{
    struct heap *heap = w->heap;

    weir_node_crash(w, SIM_PROCESS);
    config_drop(w->config);
    heap_free(heap, w);
    heap_drop(heap);
}
