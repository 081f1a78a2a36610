#include "tools/lab/lab.h"
#include "base/whole_file.h"
#include "broker/server/secured.h"
#include "log/dir/dir.h"
#include "proto/schema/DescribeCluster.h"
#include "tools/node/storage.h"
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    READY_MS = 60000,
    KAFKA_READY_MS = 240000,
    STOP_MS = 60000,
    KAFKA_ALONE_MS = 15000, /* how long a broker of Kafka's may try to shut down without a quorum */
    POLL_MS = 50,
    OF_CONTROLLERS = 2, /* DescribeCluster's endpoint type */
    LOG_BYTES_MAX = 1 << 30,
    AUTHORITY_BYTES_MAX = 1 << 16
};
#define STATE     "lab.properties"
#define NEVER_RAN "never-ran"

/* ---- read an existing cluster ---- */

/* Appends the node `id` to the lab, as its lab.properties describes it, and looks whether its process
 * runs. */
static bool read_node_state_file(struct lab *lab, int32_t id)
{
    struct tool *t = lab->t;
    struct lab_node *n = &lab->v[lab->n];
    struct properties p;

    if (lab->n == LAB_NODES_MAX) {
        tool_fail(t, "%s has more than %d nodes", lab->dir, LAB_NODES_MAX);
        return false;
    }
    lab_node_init(lab, n, id, 0, false);
    if (!tool_read_properties(t, arena_printf(&t->arena, "%s/" STATE, n->dir), &p))
        return false;
    each (property, p) {
        const char *name = property->name;
        const char *value = property->value;

        if (strcmp(name, "port") == 0)
            n->port = (uint16_t)atoi(value);
        else if (strcmp(name, "pid") == 0)
            n->pid = atoi(value);
        else if (strcmp(name, "exit.with") == 0)
            n->exit_with = atoi(value);
        else if (strcmp(name, "votes") == 0)
            n->votes = strcmp(value, "true") == 0;
        else if (strcmp(name, "program") == 0)
            n->program = *value ? value : NULL;
        else if (strcmp(name, "controller.only") == 0)
            n->controller_only = strcmp(value, "true") == 0;
        else if (strcmp(name, "kafka") == 0)
            n->kafka = *value ? value : NULL;
        else if (strcmp(name, "runs") == 0)
            n->runs = strcmp(value, "kafka") == 0 ? PROGRAM_KAFKA : PROGRAM_WEIR;
    }
    n->state = process_get_state(n->pid, n->settings);
    lab->n++;
    return true;
}

static bool write_node_state_file(struct lab *lab, const struct lab_node *n)
{
    struct tool *t = lab->t;
    const char *votes = n->votes ? "true" : "false";
    const char *controller_only = n->controller_only ? "true" : "false";
    const char *runs = n->runs == PROGRAM_KAFKA ? "kafka" : "weir";
    const char *text = arena_printf(
        &t->arena,
        "port=%u\nvotes=%s\ncontroller.only=%s\nruns=%s\nkafka=%s\nprogram=%s\npid=%d\nexit.with=%d\n",
        n->port, votes, controller_only, runs, n->kafka ?: "", n->program ?: "", (int)n->pid,
        (int)n->exit_with);
    enum err err = whole_file_swap(t->io, n->dir, STATE, SLICE(text));

    if (err)
        tool_fail(t, "%s/" STATE " can't be written: %s", n->dir, err_text(err));
    return !err;
}

struct ids_found {
    int32_t v[LAB_NODES_MAX + 1]; /* one more, so that a lab with too many nodes is noticed */
    int n;
};

static void collect_node_id(void *arg, const char *name, bool is_dir)
{
    struct ids_found *f = arg;

    if (is_dir && strspn(name, "0123456789") == strlen(name) && f->n <= LAB_NODES_MAX)
        f->v[f->n++] = atoi(name);
}

static int compare_ids(const void *a, const void *b)
{
    return *(const int32_t *)a - *(const int32_t *)b;
}

bool lab_open(struct lab *lab, struct tool *t)
{
    return lab_open_dir(lab, t, flag_text(&t->flags, "dir"));
}

bool lab_open_dir(struct lab *lab, struct tool *t, const char *dir)
{
    struct ids_found found = {.n = 0};
    enum err err = dir_make(t->io, dir);

    t->world->interruptible(t->world->arg);
    if (err && err != E_EXISTS) {
        tool_fail(t, "the lab's directory %s can't be created: %s", dir,
                  err == E_NOENT ? "its parent doesn't exist; create that, or use another --dir"
                                 : err_text(err));
        return false;
    }
    char *whole = realpath(dir, NULL);
    *lab = (struct lab){.t = t, .dir = arena_str(&t->arena, SLICE(whole ? whole : dir))};
    free(whole);
    err = dir_list(t->io, lab->dir, collect_node_id, &found);
    if (err) {
        tool_fail(t, "%s: %s", dir, err_text(err));
        return false;
    }
    qsort(found.v, (size_t)found.n, sizeof(found.v[0]), compare_ids);
    each_value (id, found)
        if (!read_node_state_file(lab, id))
            return false;
    const char *client = arena_printf(&t->arena, "%s/" SECURED_CLIENT_FILE, lab->dir);
    lab->client = lab->n > 0 && access(client, F_OK) == 0 ? client : NULL;
    lab->never_ran = access(arena_printf(&t->arena, "%s/" NEVER_RAN, lab->dir), F_OK) == 0;
    return true;
}

struct lab_node *lab_node_named(struct lab *lab, const char *word)
{
    each (n, *lab)
        if (strcmp(arena_printf(&lab->t->arena, "%d", n->id), word) == 0)
            return n;
    tool_usage(lab->t, "%s has no node %s; `weir lab status` lists them", lab->dir, word);
    return NULL;
}

const char *lab_node_roles(const struct lab_node *n)
{
    if (n->controller_only)
        return "controller";
    return n->votes ? "broker,controller" : "broker";
}

const char *lab_bootstrap(const struct lab *lab)
{
    const char *text = "";

    each (n, *lab)
        if (!n->controller_only)
            text = arena_printf(&lab->t->arena, "%s%s127.0.0.1:%u", text, *text ? "," : "", n->port);
    return text;
}

bool lab_init_client_options(const struct lab *lab)
{
    tool_init_client_options(lab->t, lab_bootstrap(lab));
    return !lab->client || tool_read_client_file(lab->t, lab->client);
}

/* Returns the URL of one of the node's HTTP listeners, according to `setting` in its server.properties, or
 * NULL if the node has no such listener. `has_tls` applies unless the settings name a protocol. */
static const char *read_url(const struct lab *lab, const struct lab_node *n, const char *setting,
                            enum http_listener which, bool has_tls)
{
    struct properties p;
    const char *at = tool_read_properties(lab->t, n->settings, &p) ? properties_get(&p, setting) : NULL;

    if (!at || !*at || n->runs == PROGRAM_KAFKA)
        return NULL;
    const char *protocol = properties_get(&p, config_http_protocol_name(which));
    if (protocol)
        has_tls = strstr(protocol, "SSL") != NULL;
    return arena_printf(&lab->t->arena, "%s://%s%s", has_tls ? "https" : "http",
                        *at == ':' ? "127.0.0.1" : "", at);
}

const char *lab_status_page(const struct lab *lab, const struct lab_node *n)
{
    return read_url(lab, n, "metrics.listener", HTTP_METRICS, false);
}

const char *lab_registry(const struct lab *lab, const struct lab_node *n)
{
    if (n->controller_only)
        return NULL;
    return read_url(lab, n, "schema.registry.listener", HTTP_REGISTRY, lab->client != NULL);
}

const char *lab_resolve_program(struct tool *t, const char *path)
{
    char *whole = realpath(path ? path : system_own_program(), NULL);
    const char *copy = whole ? arena_str(&t->arena, SLICE(whole)) : NULL;

    free(whole);
    if (!copy)
        tool_usage(t, "%s: %s", path ? path : system_own_program(), strerror(errno));
    return copy;
}

static const char *log_path(const struct lab *lab, const struct lab_node *n)
{
    return arena_printf(&lab->t->arena, "%s/log", n->dir);
}

const char *lab_log_tail(const struct lab *lab, const struct lab_node *n, int64_t lines)
{
    struct bytes text;

    bytes_init(&text, lab->t->heap);
    if (whole_file_read(lab->t->io, log_path(lab, n), LOG_BYTES_MAX, &text))
        text.len = 0;
    size_t start = text.len;
    while (start > 0 && (text.p[start - 1] != '\n' || lines-- > 0))
        start--;
    const char *tail = text.len ? arena_str(&lab->t->arena, slice_of(text.p + start, text.len - start)) : "";
    bytes_drop(&text);
    return tail;
}

/* Returns the last error that the node has logged since its start, or else says where the log is. For Kafka,
 * the lines of a Java exception count too, because they follow the error and have its reason. */
static const char *last_error(struct lab *lab, const struct lab_node *n)
{
    struct bytes text;
    const char *path = log_path(lab, n);
    const char *why = NULL;

    bytes_init(&text, lab->t->heap);
    if (!whole_file_read(lab->t->io, path, LOG_BYTES_MAX, &text) && text.len > n->log_start) {
        bytes_add(&text, "", 1);
        for (char *line = strtok((char *)text.p + n->log_start, "\n"); line; line = strtok(NULL, "\n"))
            if (strstr(line, " ERROR "))
                why = strstr(line, " ERROR ") + strlen(" ERROR ");
            else if (n->runs == PROGRAM_KAFKA && (strstr(line, "Exception: ") || strstr(line, "Error: ")))
                why = line;
        why = why ? arena_str(&lab->t->arena, SLICE(why)) : NULL;
    }
    bytes_drop(&text);
    if (why && n->runs == PROGRAM_KAFKA)
        return arena_printf(&lab->t->arena, "%s; %s has more", why, path);
    return why ? why : arena_printf(&lab->t->arena, "%s says why", path);
}

/* ---- new nodes ---- */

static bool write_node_files(struct lab *lab, const struct lab_node *n, const char *settings)
{
    enum err err = whole_file_replace(lab->t->io, n->dir, "server.properties", SLICE(settings));

    if (err)
        tool_fail(lab->t, "%s can't be written: %s", n->settings, err_text(err));
    return !err && write_node_state_file(lab, n);
}

/* Formats the node's storage, which creates its directory, and then writes its settings files. */
bool lab_node_create(struct lab *lab, struct lab_node *n, const struct lab_plan *plan)
{
    struct tool *t = lab->t;
    struct storage_plan format = {
        .cluster_id = plan->cluster_id, .features = initial_features_of(METADATA_VERSION), .again = true};
    struct properties p;
    struct node_presets presets;

    properties_parse(&t->arena, SLICE(plan->settings), &p);
    const char **sets = arena_array(&t->arena, *sets, p.n);
    for (int i = 0; i < p.n; i++)
        sets[i] = arena_printf(&t->arena, "%s=%s", p.v[i].name, p.v[i].value);
    const struct node_source from = {
        .sets = sets, .n_sets = p.n, .port = NODE_PORT, .strict = lab->is_strict};

    struct config *c = storage_load_node_config(t, &from, &presets);
    if (!c)
        return false;
    size_t printed = t->out.len;
    bool formatted = storage_format(t, c, &format);
    t->out.len = printed; /* drop the output of the formatting: the table of nodes follows */
    config_drop(c);
    return formatted && write_node_files(lab, n, plan->settings);
}

void lab_node_init(struct lab *lab, struct lab_node *n, int32_t id, uint16_t port, bool votes)
{
    *n = (struct lab_node){.id = id, .runs = PROGRAM_WEIR, .port = port, .votes = votes};
    n->dir = arena_printf(&lab->t->arena, "%s/%d", lab->dir, id);
    n->settings = arena_printf(&lab->t->arena, "%s/server.properties", n->dir);
}

const char *lab_settings_text(struct lab *lab, const struct lab_node *n, int nodes, const char *quorum,
                              const struct flag_value *sets)
{
    struct arena *a = &lab->t->arena;
    int copies = min(nodes, 3);
    int min_isr = copies > 2 ? 2 : 1;
    const char *protocol = lab->client ? "SASL_SSL" : "PLAINTEXT";
    const char *broker = "";     /* the listener for clients */
    const char *controller = ""; /* the controller's listener, which follows it */
    const char *more = "";

    if (!n->controller_only) {
        broker = arena_printf(a, "%s://127.0.0.1:%u", protocol, n->port);
        more = arena_printf(a, "schema.registry.listener=127.0.0.1:%d\n",
                            lab->first_registry_port + (int)(n - lab->v));
    }
    if (n->votes)
        controller = arena_printf(a, "%sCONTROLLER://127.0.0.1:%u", *broker ? "," : "", n->port + 1);
    for (int i = 0; i < sets->n; i++)
        more = arena_printf(a, "%s%s\n", more, sets->list[i]);
    return arena_printf(
        a,
        "# Written by `weir lab start`. A change takes effect when the node restarts.\n"
        "process.roles=%s\nnode.id=%d\nlisteners=%s%s\n"
        "controller.listener.names=CONTROLLER\n%s\nlog.dirs=%s/data\n"
        "metrics.listener=127.0.0.1:%d\n"
        "default.replication.factor=%d\nmin.insync.replicas=%d\n"
        "offsets.topic.replication.factor=%d\ntransaction.state.log.replication.factor=%d\n"
        "transaction.state.log.min.isr=%d\nshare.coordinator.state.topic.replication.factor=%d\n"
        "share.coordinator.state.topic.min.isr=%d\ngroup.initial.rebalance.delay.ms=0\n%s",
        lab_node_roles(n), n->id, broker, controller, quorum, n->dir,
        lab->first_page_port + (int)(n - lab->v), copies, min_isr, copies, copies, min_isr, copies, min_isr,
        more);
}

/* Creates a node that runs Kafka. Kafka's own tool formats it, so that the node has Kafka's files and feature
 * levels. */
static bool create_kafka_node(struct lab *lab, struct lab_node *n, const struct lab_plan *plan)
{
    const char *format[] = {
        "kafka.tools.StorageTool", "format", "--cluster-id", plan->cluster_id, "--config", n->settings, NULL};
    enum err err = log_dir_make(lab->t->io, n->dir);

    n->kafka = lab->kafka;
    n->runs = PROGRAM_KAFKA;
    if (err)
        tool_fail(lab->t, "%s: %s", n->dir, err_text(err));
    if (err || !write_node_files(lab, n, plan->settings))
        return false;
    char *const *argv = lab_kafka_command(lab, n, format);
    if (!argv)
        return false;
    int code = process_run(argv, log_path(lab, n));
    if (code == PROCESS_NOT_RUN)
        tool_fail(lab->t, "%s can't be run: install Java 17 or newer, or set JAVA_HOME", argv[0]);
    else if (code)
        tool_fail(lab->t, "Kafka can't format node %d: %s", n->id, last_error(lab, n));
    return code == 0;
}

bool lab_create(struct lab *lab, int brokers, int controllers, uint16_t port, const struct flag_value *sets)
{
    struct tool *t = lab->t;
    char cluster_id[UUID_TEXT_LEN + 1];
    const char *quorum = "controller.quorum.voters=";
    const int n = brokers + controllers;
    const int first_voter = controllers ? brokers : 0;
    const int voters_end = controllers ? n : LAB_VOTERS;

    for (int i = first_voter; i < n && i < voters_end; i++)
        quorum = arena_printf(&t->arena, "%s%s%d@127.0.0.1:%d", quorum, i > first_voter ? "," : "", i + 1,
                              port + 2 * i + 1);
    storage_random_uuid(t, cluster_id);
    for (int i = 0; i < n; i++) {
        struct lab_node *v = &lab->v[i];

        lab_node_init(lab, v, i + 1, (uint16_t)(port + 2 * i), i >= first_voter && i < voters_end);
        v->controller_only = i >= brokers;
        const struct lab_plan plan = {.cluster_id = cluster_id,
                                      .settings = lab_settings_text(lab, v, brokers, quorum, sets)};
        if (lab->kafka && !create_kafka_node(lab, v, &plan))
            return false;
        if (!lab->kafka && !lab_node_create(lab, v, &plan))
            return false;
        lab->n = i + 1;
    }
    return true;
}

/* Copies the cluster's authority to a node, as an operator does on a real machine. */
static bool copy_authority(struct lab *lab, const struct lab_node *n)
{
    struct tool *t = lab->t;
    const char *from = arena_printf(&t->arena, "%s/" SECURED_AUTHORITY_FILE, lab->dir);
    const char *data = arena_printf(&t->arena, "%s/data", n->dir);
    struct bytes text;

    bytes_init(&text, t->heap);
    enum err err = whole_file_read(t->io, from, AUTHORITY_BYTES_MAX, &text);
    if (!err)
        err = log_dir_make(t->io, data);
    if (!err)
        err = whole_file_replace_private(t->io, data, SECURED_AUTHORITY_FILE, bytes_slice(&text));
    if (err)
        tool_fail(t, "%s can't be copied to %s: %s", from, data, err_text(err));
    bytes_drop(&text);
    return !err;
}

/* Derives the clients' login files from the lab's authority.pem. Creates that file if the lab has none. */
static bool prepare_login_files(struct lab *lab)
{
    struct presets_error error = {0};
    const struct secured_node shared = {.io = lab->t->io,
                                        .arena = &lab->t->arena,
                                        .error = &error,
                                        .dir = lab->dir,
                                        .hosts = "IP:127.0.0.1",
                                        .writes = true};
    struct secured secured;

    if (!secured_prepare(&shared, &secured)) {
        tool_fail(lab->t, "%s", error.text);
        return false;
    }
    lab->client = secured.client;
    return true;
}

/* Copies the node's authority.pem to the lab's directory, and updates the login files there, because `weir
 * authority` may have given the node a new authority. The other nodes accept the new login even if they are one
 * step of `weir authority` behind. A missing or damaged authority.pem isn't copied: the node then deals with
 * that file when it starts. */
static bool adopt_authority(struct lab *lab, const struct lab_node *n)
{
    struct tool *t = lab->t;
    const char *path = arena_printf(&t->arena, "%s/data/" SECURED_AUTHORITY_FILE, n->dir);
    struct bytes text = {.heap = t->heap};
    struct authorities parsed;
    enum err err = E_OK;

    if (whole_file_read(t->io, path, AUTHORITY_BYTES_MAX, &text) == E_OK &&
        authorities_parse(&t->arena, bytes_slice(&text), &parsed))
        err = whole_file_replace_private(t->io, lab->dir, SECURED_AUTHORITY_FILE, bytes_slice(&text));
    bytes_drop(&text);
    if (err)
        tool_fail(t, "%s can't be copied to %s: %s", path, lab->dir, err_text(err));
    return !err && prepare_login_files(lab);
}

/* The nodes format their directories themselves, as all nodes with cluster.nodes or cluster.join do. */
bool lab_create_secure(struct lab *lab, int n, uint16_t port, const struct flag_value *sets)
{
    struct arena *a = &lab->t->arena;
    const char *voters = "";

    if (!prepare_login_files(lab))
        return false;
    for (int i = 0; i < n && i < LAB_VOTERS; i++)
        voters = arena_printf(a, "%s%s127.0.0.1:%d", voters, i ? "," : "", port + 2 * i + 1);
    for (int i = 0; i < n; i++) {
        struct lab_node *v = &lab->v[i];

        lab_node_init(lab, v, i + 1, (uint16_t)(port + 2 * i), i < LAB_VOTERS);
        const char *quorum =
            arena_printf(a, "cluster.%s=%s\nsecure=true", v->votes ? "nodes" : "join", voters);
        if (!copy_authority(lab, v) || !write_node_files(lab, v, lab_settings_text(lab, v, n, quorum, sets)))
            return false;
        lab->n = i + 1;
    }
    return true;
}

/* ---- a first start that has failed ---- */

static bool remove_path(struct lab *lab, const char *path)
{
    enum err err = path_remove(lab->t->io, path);

    if (err)
        tool_fail(lab->t, "%s can't be deleted: %s", path, err_text(err));
    return !err;
}

bool lab_set_never_ran(struct lab *lab, bool never_ran)
{
    const char *path = arena_printf(&lab->t->arena, "%s/" NEVER_RAN, lab->dir);

    if (lab->never_ran == never_ran)
        return true;
    lab->never_ran = never_ran;
    if (!never_ran)
        return remove_path(lab, path);
    enum err err = whole_file_replace(lab->t->io, lab->dir, NEVER_RAN,
                                      SLICE("`weir lab start` may replace this cluster.\n"));
    if (err)
        tool_fail(lab->t, "%s can't be written: %s", path, err_text(err));
    return !err;
}

bool lab_discard(struct lab *lab)
{
    for (; lab->n > 0; lab->n--)
        if (!remove_path(lab, lab->v[lab->n - 1].dir))
            return false;
    if (lab->client && !remove_path(lab, lab->client))
        return false;
    lab->client = NULL;
    return true;
}

/* ---- processes ---- */

bool lab_node_start(struct lab *lab, struct lab_node *n)
{
    struct tool *t = lab->t;
    struct stat log;

    if (n->runs == PROGRAM_WEIR && !n->program) {
        n->program = lab_resolve_program(t, NULL);
        if (!n->program)
            return false;
    }
    if (n->runs == PROGRAM_KAFKA && n->exit_with) {
        tool_usage(t, "node %d would run Kafka, which can't end with another process: pass --exit-with 0",
                   n->id);
        return false;
    }
    if (lab->client && !adopt_authority(lab, n))
        return false;
    const char *exit_with =
        n->exit_with ? arena_printf(&t->arena, "--exit-with=%d", (int)n->exit_with) : NULL;
    char *weir[] = {(char *)n->program, "server", "--config", (char *)n->settings, (char *)exit_with, NULL};
    const char *kafka[] = {"kafka.Kafka", n->settings, NULL};
    char *const *argv = n->runs == PROGRAM_KAFKA ? lab_kafka_command(lab, n, kafka) : weir;
    if (!argv)
        return false;
    n->log_start = stat(log_path(lab, n), &log) == 0 ? (size_t)log.st_size : 0;
    int err = process_start(argv, n->settings, log_path(lab, n), &n->pid);
    if (err) {
        tool_fail(t, "%s can't be run: %s", argv[0], strerror(err));
        return false;
    }
    n->state = PROCESS_RUNS;
    return write_node_state_file(lab, n);
}

struct voter_counts {
    int all, running;
};

static struct voter_counts count_voters(const struct lab *lab)
{
    struct voter_counts c = {0};

    each (n, *lab) {
        c.all += n->votes;
        c.running += n->votes && n->state == PROCESS_RUNS;
    }
    return c;
}

/* Kills the brokers of Kafka that still run. Without a quorum, such a broker would wait five minutes for the
 * permission to shut down. */
static void kill_waiting_kafka_brokers(struct lab *lab, struct lab_node *const *nodes, int n)
{
    for (int i = 0; i < n; i++)
        if (nodes[i]->runs == PROGRAM_KAFKA && !nodes[i]->controller_only &&
            nodes[i]->state != PROCESS_GONE) {
            tool_warn(lab->t, "killed node %d: Kafka doesn't shut down without an active controller",
                      nodes[i]->id);
            process_signal(nodes[i]->pid, SIGKILL);
        }
}

/* Asks all these nodes at once to shut down, and waits until their processes have ended. */
static bool stop_together(struct lab *lab, struct lab_node *const *nodes, int n)
{
    int left = n;
    int alone_ms = 0; /* how long the quorum has been gone */

    for (int i = 0; i < n; i++) {
        if (nodes[i]->state == PROCESS_GONE)
            continue;
        process_signal(nodes[i]->pid, SIGTERM);
        process_signal(nodes[i]->pid, SIGCONT); /* a suspended process can't react to SIGTERM */
    }
    for (int waited = 0; left && waited < STOP_MS; waited += POLL_MS) {
        left = 0;
        for (int i = 0; i < n; i++) {
            nodes[i]->state = process_get_state(nodes[i]->pid, nodes[i]->settings);
            left += nodes[i]->state != PROCESS_GONE;
        }
        const struct voter_counts voters = count_voters(lab);
        if (voters.running <= voters.all / 2) {
            alone_ms += POLL_MS;
            if (alone_ms == KAFKA_ALONE_MS)
                kill_waiting_kafka_brokers(lab, nodes, n);
        }
        if (left)
            process_sleep(POLL_MS);
    }
    if (left)
        tool_fail(lab->t,
                  "%d nodes still run %d s after they were asked to stop; `weir lab kill N` kills one", left,
                  STOP_MS / 1000);
    return !left;
}

bool lab_stop(struct lab *lab, struct lab_node *const *nodes, int n)
{
    struct lab_node *brokers[LAB_NODES_MAX] = {0};
    int n_brokers = 0;

    for (int i = 0; i < n; i++)
        if (!nodes[i]->votes)
            brokers[n_brokers++] = nodes[i];
    return stop_together(lab, brokers, n_brokers) && stop_together(lab, nodes, n);
}

/* ---- wait until the nodes serve clients ---- */

/* Returns false, after printing the reason from its log, if a node that should be running has ended. */
static bool nodes_check_alive(struct lab *lab)
{
    each (n, *lab)
        if (n->state == PROCESS_RUNS && process_get_state(n->pid, n->settings) == PROCESS_GONE) {
            const char *why = last_error(lab, n);

            n->state = PROCESS_GONE;
            tool_fail(lab->t, "node %d has ended: %s", n->id, why);
            if (strstr(why, "in use"))
                tool_warn(lab->t, "Stop the program that has the port, such as the node of `make run`.");
            return false;
        }
    return true;
}

/* Returns how many of the lab's running nodes are among the brokers that the response lists. */
static int serving_count(const struct lab *lab, const struct DescribeClusterResponse *c)
{
    int serve = 0;

    each (broker, c->brokers)
        each (n, *lab)
            serve += n->id == broker->broker_id && n->state == PROCESS_RUNS;
    return serve;
}

/* True if each running broker lists all running brokers, and each separate controller knows the active one. A
 * suspended node is skipped, because it can't respond. */
static bool are_all_nodes_serving(struct lab *lab, int brokers)
{
    struct tool *t = lab->t;
    struct client_call *calls[LAB_NODES_MAX] = {0};

    session_reset_arena(t);
    each (n, *lab)
        if (n->state == PROCESS_RUNS) {
            struct DescribeClusterRequest *in = session_request(t, API_DescribeCluster);

            if (n->controller_only)
                in->endpoint_type = OF_CONTROLLERS;
            session_set_node_address(t, n->id, SLICE("127.0.0.1"), n->port + n->controller_only);
            calls[n - lab->v] = session_queue_call(t, client_node(n->id), API_DescribeCluster, in);
        }
    session_wait(t);
    for (int i = 0; i < lab->n; i++) {
        if (!calls[i])
            continue;
        if (calls[i]->err)
            return false;
        const struct DescribeClusterResponse *out = calls[i]->out;
        const bool serves =
            lab->v[i].controller_only ? out->controller_id >= 0 : serving_count(lab, out) == brokers;
        if (!serves)
            return false;
    }
    return true;
}

bool lab_wait_until_ready(struct lab *lab)
{
    struct tool *t = lab->t;
    const struct voter_counts voters = count_voters(lab);
    int brokers = 0;
    int ready_ms = READY_MS;

    each (n, *lab) {
        brokers += n->state == PROCESS_RUNS && !n->controller_only;
        if (n->runs == PROGRAM_KAFKA)
            ready_ms = KAFKA_READY_MS;
    }
    if (voters.running <= voters.all / 2) {
        if (!nodes_check_alive(lab))
            return false;
        tool_warn(t,
                  "only %d of %d controllers run: the cluster doesn't serve clients until more than half of "
                  "them run",
                  voters.running, voters.all);
        return true;
    }
    t->timeout_ms = 1000;
    if (!lab_init_client_options(lab))
        return false;
    (void)session_open(t); /* can't fail: the addresses are well-formed */
    for (int64_t end = io_wall_ms(t->io) + ready_ms; io_wall_ms(t->io) < end; session_pause(t, POLL_MS)) {
        if (!nodes_check_alive(lab))
            return false;
        if (are_all_nodes_serving(lab, brokers))
            return true;
    }
    tool_fail(t, "not every node serves clients %d s after the start; the logs in %s/N/log say why",
              ready_ms / 1000, lab->dir);
    return false;
}
