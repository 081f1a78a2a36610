/* The admin client of clients.h. It sends one request at a time. */
#include "base/check.h"
#include "clients_internal.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/Metadata.h"
#include <stdio.h>

static const int64_t TICK_NS = 150000000;

static void admin_done(struct wire_request *a);

enum { NAME = 24 };

static void churn_name(int i, char name[NAME])
{
    snprintf(name, NAME, "churn%d", i);
}

/* ---- requests ---- */

static void ask(struct admin *a, int version, const void *in)
{
    (void)wire_send(&a->link.wire, &a->ask, version, in);
}

static void create(struct admin *a, const char *name, int partitions, const char *settings)
{
    const struct clients *c = a->link.c;
    const bool must_assign = c->one_of_several && !c->brokers;

    ask(a, 7,
        WIRE_BUILD(&a->ask, CreateTopics, .topic = name, .partitions = partitions,
                   .replicas = c->brokers ? c->replicas : 1, .brokers = {&c->server, must_assign ? 1 : 0},
                   .settings = settings));
}

static void churn_create(struct admin *a)
{
    char name[NAME];

    if (a->n_churn == CHURN_MAX)
        return;
    a->at = a->n_churn++;
    a->churn[a->at] = CHURN_MAYBE;
    churn_name(a->at, name);
    create(a, name, 1 + (int)sim_below(a->link.c->s, 3), "");
}

static void churn_delete(struct admin *a)
{
    char name[NAME];

    for (a->at = 0; a->at < a->n_churn && a->churn[a->at] != CHURN_SURE; a->at++)
        ;
    if (a->at == a->n_churn)
        return;
    a->churn[a->at] = CHURN_LEAVING;
    churn_name(a->at, name);
    ask(a, 5, WIRE_BUILD(&a->ask, DeleteTopics, .topic = name, .timeout_ms = 5000, .version = 5));
}

static void metadata(struct admin *a)
{
    struct MetadataRequest *in = wire_in(&a->ask, API_Metadata);

    in->topics.n = -1;
    in->allow_auto_topic_creation = false;
    ask(a, 12, in);
}

static void alter(struct admin *a, enum config_resource type, const char *resource, const char *name,
                  const char *value)
{
    ask(a, 1,
        WIRE_BUILD(&a->ask, IncrementalAlterConfigs, .type = type, .resource = resource, .name = name,
                   .value = value));
}

static void alter_something(struct admin *a)
{
    struct clients *c = a->link.c;
    char value[16];

    a->turns_durable = false;
    switch (sim_below(c->s, 4)) {
    case 0: /* the topic counts as durable only from the response that enables it to the request that disables it */
        a->turns_durable = !clients_history(c, "turns", 0)->durable;
        clients_history(c, "turns", 0)->durable = 0;
        alter(a, CONFIG_TOPIC, "turns", "log.durable", a->turns_durable ? "true" : "false");
        break;
    case 1:
        snprintf(value, sizeof(value), "%d", 100 + (int)sim_below(c->s, 3000));
        alter(a, CONFIG_TOPIC, sim_below(c->s, 2) ? "plain" : "durable", "segment.ms", value);
        break;
    case 2:
        snprintf(value, sizeof(value), "%d", 100 + (int)sim_below(c->s, 20000));
        alter(a, CONFIG_BROKER, "1", "log.cleaner.backoff.ms", value);
        break;
    default:
        snprintf(value, sizeof(value), "%d", 20000 + (int)sim_below(c->s, 300000));
        alter(a, CONFIG_TOPIC, "short", "retention.bytes", value);
    }
}

static void delete_records(struct admin *a)
{
    struct history *b = clients_history(a->link.c, "short", 0);

    a->deleted_to = b->promised_end ? (int64_t)sim_below(a->link.c->s, (uint64_t)b->promised_end) : 0;
    ask(a, 2,
        WIRE_BUILD(&a->ask, DeleteRecords, .topic = "short", .before = a->deleted_to, .timeout_ms = 5000));
}

static void grow(struct admin *a, const char *name, int partitions)
{
    ask(a, 3,
        WIRE_BUILD(&a->ask, CreatePartitions, .topic = name, .partitions = partitions, .timeout_ms = 5000));
}

/* Creates, grows and deletes topics while others are replicated. Once a goal is set, it only polls Metadata to see whether all topics
 * are healthy. */
static void cluster_ticked(struct admin *a)
{
    struct clients *c = a->link.c;
    char name[NAME];

    for (a->at = 0; a->at < c->n_topics; a->at++)
        if (!c->topics[a->at].grown) {
            grow(a, c->topics[a->at].name, c->topics[a->at].partitions);
            return;
        }
    switch (c->to_goal ? 9 : sim_below(c->s, 40)) {
    case 0:
        churn_create(a);
        break;
    case 1:
        churn_delete(a);
        break;
    case 2:
        if (a->n_churn == 0)
            break;
        a->at = (int)sim_below(c->s, (uint64_t)a->n_churn);
        churn_name(a->at, name);
        grow(a, name, 2 + (int)sim_below(c->s, 3));
        break;
    case 3:
    case 4:
    case 9:
        metadata(a);
        break;
    case 5:
    case 6:
    case 7:
        if (c->moves) {
            admin_move(a);
            break;
        }
        a->rounds++;
        break;
    default:
        a->rounds++;
    }
}

static void admin_ticked(struct link *l)
{
    struct admin *a = container_of(l, struct admin, link);
    struct clients *c = l->c;

    link_tick(l, TICK_NS);
    if (a->ask.wire)
        return;
    for (a->at = 0; a->at < c->n_topics; a->at++)
        if (!c->topics[a->at].made) {
            create(a, c->topics[a->at].name, c->brokers ? 1 : c->topics[a->at].partitions,
                   c->topics[a->at].settings);
            return;
        }
    if (c->brokers) {
        cluster_ticked(a);
        return;
    }
    if (c->one_of_several) {
        a->rounds++;
        return;
    }
    switch (sim_below(c->s, 8)) {
    case 0:
        churn_create(a);
        break;
    case 1:
        churn_delete(a);
        break;
    case 2:
        delete_records(a);
        break;
    case 3:
    case 4:
        alter_something(a);
        break;
    default:
        metadata(a);
    }
}

/* ---- responses ---- */

static void fixed_created(struct admin *a, const struct CreateTopicsResponse_CreatableTopicResult *t)
{
    struct client_topic *f = &a->link.c->topics[a->at];

    SIM_CHECK(t->error_code == 0 || t->error_code == err_wire(E_TOPIC_ALREADY_EXISTS) ||
                  t->error_code == err_wire(E_NOT_CONTROLLER) || a->link.c->one_of_several ||
                  t->error_code == err_wire(E_REQUEST_TIMED_OUT),
              "%s can't be created: %d %.*s", f->name, t->error_code, STR(t->error_message));
    f->made = t->error_code == 0 || t->error_code == err_wire(E_TOPIC_ALREADY_EXISTS);
    f->id = t->error_code ? f->id : t->topic_id;
}

static void created(struct admin *a, const struct CreateTopicsResponse *out)
{
    const struct CreateTopicsResponse_CreatableTopicResult *t = &out->topics.v[0];
    char name[NAME];

    SIM_CHECK(out->topics.n == 1, "the response has the wrong number of entries");
    if (a->at < a->link.c->n_topics && slice_eq(t->name, SLICE(a->link.c->topics[a->at].name))) {
        fixed_created(a, t);
        return;
    }
    churn_name(a->at, name);
    SIM_CHECK(slice_eq(t->name, SLICE(name)), "the response names another topic");
    if (t->error_code)
        return;
    a->churn[a->at] = CHURN_SURE;
    a->ids[a->at] = t->topic_id;
    a->link.c->tally.topics_made++;
}

static const struct MetadataResponse_MetadataResponseTopic *seen(const struct MetadataResponse *m,
                                                                 const char *name)
{
    for (int32_t i = 0; i < m->topics.n; i++)
        if (slice_eq(m->topics.v[i].name, SLICE(name)))
            return &m->topics.v[i];
    return NULL;
}

/* Checks that a topic whose creation was acknowledged exists with its id, and that a topic whose deletion was acknowledged doesn't. */
static void check_metadata(struct admin *a, const struct MetadataResponse *out)
{
    const struct MetadataResponse_MetadataResponseTopic *t;
    struct clients *c = a->link.c;
    char name[NAME];

    for (int i = 0; i < a->n_churn; i++) {
        churn_name(i, name);
        t = seen(out, name);
        SIM_CHECK(a->churn[i] != CHURN_SURE || (t && uuid_eq(t->topic_id, a->ids[i])),
                  "%s was created but is missing", name);
        SIM_CHECK(a->churn[i] != CHURN_GONE || !t, "%s was deleted but still exists", name);
    }
    for (int i = 0; i < c->n_topics; i++) {
        t = seen(out, c->topics[i].name);
        SIM_CHECK(t && t->partitions.n == c->topics[i].partitions, "%s was created but lacks partitions",
                  c->topics[i].name);
        if (uuid_eq(c->topics[i].id, (struct uuid){0}))
            c->topics[i].id = t->topic_id;
        SIM_CHECK(uuid_eq(c->topics[i].id, t->topic_id), "%s has another id", c->topics[i].name);
    }
    c->tally.metadata++;
}

/* Checks that a dead broker isn't in an ISR, unless it is the only member. */
static void check_isr(const struct MetadataResponse *out,
                      const struct MetadataResponse_MetadataResponseTopic *t,
                      const struct MetadataResponse_MetadataResponsePartition *p)
{
    for (int32_t i = 0; i < p->isr_nodes.n && p->isr_nodes.n > 1; i++) {
        bool is_alive = false;

        for (int32_t j = 0; j < out->brokers.n; j++)
            is_alive |= out->brokers.v[j].node_id == p->isr_nodes.v[i];
        SIM_CHECK(is_alive, "%.*s-%d: broker %d is dead but in the ISR", STR(t->name), p->partition_index,
                  p->isr_nodes.v[i]);
    }
}

static void check_leaders(struct admin *a, const struct MetadataResponse *out)
{
    struct clients *c = a->link.c;
    bool all = out->topics.n >= c->n_topics;

    for (int32_t i = 0; i < out->topics.n; i++)
        for (int32_t j = 0; j < out->topics.v[i].partitions.n; j++) {
            const struct MetadataResponse_MetadataResponsePartition *p = &out->topics.v[i].partitions.v[j];

            check_isr(out, &out->topics.v[i], p);
            if (p->leader_id > 0 && p->isr_nodes.n >= c->replicas)
                continue;
            if (all && c->to_goal)
                sim_note(c->s, "%.*s-%d has the leader %d and an ISR of %d", STR(out->topics.v[i].name),
                         p->partition_index, p->leader_id, p->isr_nodes.n);
            all = false;
        }
    a->all_led = all && c->to_goal;
}

/* INVALID_PARTITIONS: another client, or an earlier try, has added the partitions. */
static void partitions_created(struct admin *a, const struct CreatePartitionsResponse *out)
{
    struct clients *c = a->link.c;

    SIM_CHECK(out->results.n == 1, "the response has the wrong number of entries");
    if (a->at < c->n_topics && slice_eq(out->results.v[0].name, SLICE(c->topics[a->at].name)))
        c->topics[a->at].grown = out->results.v[0].error_code == 0 ||
                                 out->results.v[0].error_code == err_wire(E_INVALID_PARTITIONS);
}

static void altered(struct admin *a, const struct IncrementalAlterConfigsResponse *out)
{
    struct clients *c = a->link.c;

    SIM_CHECK(out->responses.n == 1, "the response has the wrong number of entries");
    if (out->responses.v[0].error_code)
        return;
    c->tally.settings++;
    if (a->turns_durable)
        clients_history(c, "turns", 0)->durable = 1 + (int)c->tally.settings;
}

static void records_deleted(struct admin *a, const struct DeleteRecordsResponse *out)
{
    const struct DeleteRecordsResponse_DeleteRecordsPartitionResult *p = &out->topics.v[0].partitions.v[0];

    SIM_CHECK(out->topics.n == 1 && out->topics.v[0].partitions.n == 1,
              "the response has the wrong number of entries");
    if (p->error_code)
        return;
    a->link.c->tally.deleted++;
    SIM_CHECK(p->low_watermark >= a->deleted_to,
              "records were deleted up to %lld, but the log starts at %lld", (long long)a->deleted_to,
              (long long)p->low_watermark);
}

static void admin_done(struct wire_request *ask)
{
    struct admin *a = ask->arg;

    if (ask->err)
        return;
    a->rounds++;
    switch (ask->api->key) {
    case API_CreateTopics:
        created(a, ask->out);
        break;
    case API_DeleteTopics:
        if (((struct DeleteTopicsResponse *)ask->out)->responses.v[0].error_code == 0) {
            a->churn[a->at] = CHURN_GONE;
            a->link.c->tally.topics_gone++;
        }
        break;
    case API_Metadata:
        if (a->link.c->brokers)
            check_leaders(a, ask->out);
        else
            check_metadata(a, ask->out);
        break;
    case API_CreatePartitions:
        partitions_created(a, ask->out);
        break;
    case API_IncrementalAlterConfigs:
        altered(a, ask->out);
        break;
    case API_AlterPartitionReassignments:
    case API_AlterReplicaLogDirs:
        break;
    default:
        records_deleted(a, ask->out);
    }
}

void admin_start(struct admin *a)
{
    a->link.ticked = admin_ticked;
    wire_request_init(&a->ask, a->link.c->io);
    a->ask.done = admin_done;
    a->ask.arg = a;
    link_dial(&a->link);
}
