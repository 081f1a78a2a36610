/* Runs clients of the schema registry while its brokers fail, and its topic is compacted. judge.h lists the checks. */
#include "clients.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

enum {
    CLIENTS_NODE = 20,
    CLIENTS = 6,
    PROGRESS_S = 60,
    PURGE_S = 15,
    LEADERLESS_S = 20,
    READS = 10,
    READS_S = 5
};

struct world {
    struct sim *s;
    struct io *io; /* of the clients */
    struct three nodes;
    struct schema_judge judge;
    struct schema_client clients[CLIENTS];
};

static void give_job(struct world *w, schema_job job, int n_clients)
{
    for (int i = 0; i < n_clients; i++)
        w->clients[i].job = job;
}

static bool are_idle(void *world)
{
    for (int i = 0; i < CLIENTS; i++)
        if (((struct world *)world)->clients[i].job)
            return false;
    return true;
}

static bool job_stop(struct schema_client *c)
{
    return true;
}

static void finish_job(struct world *w, schema_job job, int n_clients)
{
    give_job(w, job, n_clients);
    SIM_CHECK(three_run_healed(&w->nodes, are_idle, w, PROGRESS_S),
              "the faults have ended, but a client makes no progress");
}

static void audit_each_broker(struct world *w)
{
    finish_job(w, job_stop, CLIENTS);
    for (int i = 0; i < THREE; i++)
        w->clients[i].broker = 1 + i;
    finish_job(w, job_write_and_audit, THREE);
}

static void cut_all_power(struct world *w)
{
    for (int i = 1; i <= THREE; i++)
        weir_node_crash(w->nodes.nodes[i], SIM_POWER);
}

/* ---- the highest id is deleted, and compaction removes each trace of it ---- */

struct search {
    struct world *w;
    int node;
    bool found;
};

static void search_segment(void *arg, const char *path, bool is_dir, int64_t size)
{
    const struct slice subject = SLICE("\"s999\"");
    struct search *search = arg;
    size_t len;

    static_assert(PURGED_SUBJECT == 999, "the name above");
    if (is_dir || strcmp(path + strlen(path) - 4, ".log") != 0 || size == 0)
        return;
    void *bytes = heap_alloc(search->w->judge.heap, (size_t)size);
    SIM_CHECK(!sim_file_read(search->w->s, search->node, path, 0, bytes, (size_t)size, &len),
              "%s can't be read", path);
    search->found |= memmem(bytes, len, subject.p, subject.len) != NULL;
    heap_free(search->w->judge.heap, bytes);
}

static bool is_purged(struct world *w)
{
    struct search search = {w, 1, false};

    for (; search.node <= THREE; search.node++)
        sim_files(w->s, search.node, "/data/0/_schemas-0", search_segment, &search);
    return !search.found;
}

static void purge_highest_id(struct world *w)
{
    finish_job(w, job_delete_highest_id, 1);
    give_job(w, job_write_setting, 1);
    for (int i = 0; i < PURGE_S && !is_purged(w); i++)
        (void)sim_run(w->s, NULL, NULL, NS_PER_S);
    tally_add(TALLY_schemas_highest_id_purged, is_purged(w));
}

/* ---- one broker is left, and serves a known id promptly, while other clients ask for an unknown one ---- */

static bool is_idle(void *client)
{
    return !((struct schema_client *)client)->job;
}

static void read_without_a_leader(struct world *w)
{
    const int broker = 1 + (int)sim_below(w->s, THREE), id = w->clients[broker - 1].last_id;
    struct schema_client *reader = &w->clients[CLIENTS - 1];

    for (int i = 1; i <= THREE; i++)
        if (i != broker)
            three_crash(&w->nodes, i);
    (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, LEADERLESS_S) * NS_PER_S);
    for (int i = 0; i < CLIENTS; i++) {
        w->clients[i].broker = broker;
        w->clients[i].last_id = JUDGED_MAX - 1;
    }
    give_job(w, job_read_last_id, CLIENTS - 1);
    (void)sim_run(w->s, NULL, NULL, NS_PER_S);
    reader->last_id = id;
    for (int64_t i = 0, end = sim_now(w->s) + READS_S * NS_PER_S; i < READS; i++) {
        reader->job = job_read_last_id;
        SIM_CHECK(sim_run(w->s, is_idle, reader, end - sim_now(w->s)), "broker %d needs the others for id %d",
                  broker, id);
    }
    tally_add(TALLY_schemas_ids_without_a_leader, 1);
}

/* ---- the scenario ---- */

static void start_clients(struct loop *loop, void *world)
{
    struct world *w = world;

    for (struct schema_client *c = w->clients; c < w->clients + CLIENTS; c++) {
        *c = (struct schema_client){.http.port = REGISTRY_PORT, .judge = &w->judge, .nodes = &w->nodes};
        caller_start(&c->http.caller, w->s, w->io, loop, 0, schema_client_run);
    }
}

static void start_nodes(struct world *w)
{
    const bool has_one_loop = sim_below(w->s, 2), needs_two = sim_below(w->s, 2);
    const char *const sets[] = {"schema.registry.listener=:8081",
                                has_one_loop ? "num.serving.threads=1" : "num.serving.threads=3",
                                needs_two ? "min.insync.replicas=2" : "min.insync.replicas=1",
                                "offsets.topic.replication.factor=3",
                                "offsets.commit.timeout.ms=2000",
                                "log.roll.ms=1500",
                                "log.cleaner.backoff.ms=1000",
                                sim_below(w->s, 2) ? "log.cleaner.purge.max.wait.ms=0"
                                                   : "log.cleaner.purge.max.wait.ms=600000",
                                "log.cleaner.min.cleanable.ratio=0.01",
                                "log.cleaner.delete.retention.ms=1000"};

    sim_disk_errors(w->s, 0);
    three_init(&w->nodes, w->s, CLIENTS_NODE, sets, sizeof(sets) / sizeof(*sets));
    w->nodes.durable = true; /* a schema must survive any power cut, also without log.durable */
}

void scenario_schemas(struct sim *s)
{
    struct heap *heap = heap_new(true);
    struct world *w = heap_alloc(heap, sizeof(*w));

    w->s = w->judge.s = s;
    w->judge.heap = heap;
    start_nodes(w);
    w->io = sim_node(s, CLIENTS_NODE);
    (void)sim_call(s, w->io, LOOP_NET, start_clients, w);
    give_job(w, job_random_request, CLIENTS);
    for (int act = 0; act < 2; act++) {
        (void)three_run_healed(&w->nodes, NULL, NULL, 3);
        if (sim_below(s, 2))
            fault_disk_slow(s, 1 + (int)sim_below(s, THREE));
        if (sim_below(s, 3) == 0)
            cut_all_power(w);
        three_run_faults(&w->nodes, NULL);
    }
    sim_calm(s);
    audit_each_broker(w);
    purge_highest_id(w);
    cut_all_power(w);
    audit_each_broker(w);
    read_without_a_leader(w);

    tally_add(TALLY_schemas_crashes, w->nodes.crashes);
    tally_add(TALLY_schemas_cuts, w->nodes.cuts);
    tally_add(TALLY_schemas_pauses, w->nodes.pauses);
    tally_add(TALLY_schemas_lasting_faults, w->nodes.lasting_faults);
    sim_crash(s, CLIENTS_NODE, SIM_PROCESS);
    for (int i = 0; i < CLIENTS; i++)
        caller_drop(&w->clients[i].http.caller);
    three_drop(&w->nodes);
    heap_drop(heap);
}
