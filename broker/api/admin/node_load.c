/* NodeLoad: `weir top` asks who causes this broker's load. One message visits the serving loops in turn, and
 * each adds its counters. `weir cost` also asks for the bytes by zone. */
#include "base/call.h"
#include "base/text/text.h"
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "broker/request/cost.h"
#include "broker/request/load.h"
#include "config/client_racks.h"
#include "metadata/topic_name.h"

struct load_call {
    struct msg call;
    struct request *request;
    int next_loop;
    struct arena arena; /* has the sums */
    struct load_sum sum;
    struct cost_report cost;
};

static void add_loop(struct msg *call)
{
    struct load_call *c = container_of(call, struct load_call, call);
    const struct serving_loops *loops = c->request->net->node->serving;
    const struct NodeLoadRequest *in = c->request->in;
    struct serving_loop *here = loops->v[c->next_loop];

    if (in->with_cost && !cost_report_step(here->net->net, &c->cost)) {
        loop_post(here->loop, call, add_loop);
        return;
    }
    load_report(here->net->net, &c->sum);
    if (++c->next_loop < loops->n)
        loop_post(loops->v[c->next_loop]->loop, call, add_loop);
    else
        loop_return(call);
}

static load_row copy_row(struct arena *a, load_row row)
{
    row.user = arena_copy(a, row.user);
    row.client_id = arena_copy(a, row.client_id);
    row.address = arena_copy(a, row.address);
    row.topic = arena_copy(a, row.topic);
    row.software = arena_copy(a, row.software);
    return row;
}

static void fill_costs(struct request *r, const struct cost_report *cost)
{
    struct NodeLoadResponse *out = r->out;
    VECTOR(struct NodeLoadResponse_Cost) rows = {0};

    for (int is_topic = 0; is_topic <= 1; is_topic++)
        map_each (const struct cost_row, row, is_topic ? &cost->topics : &cost->users) {
            double *rates = arena_array(&r->arena, double, COST_RATES);

            memcpy(rates, row->rates, sizeof(row->rates));
            *vector_add(&r->arena, &rows) =
                (struct NodeLoadResponse_Cost){.is_topic = is_topic,
                                               .name = arena_copy(&r->arena, row->name),
                                               .rates = {rates, COST_RATES},
                                               .known_ms = row->known_ms,
                                               .unread_ms = row->unread_ms};
        }
    out->costs.v = rows.v;
    out->costs.n = rows.n;
    out->observed_ms = cost->observed_ms;
    out->uptime_ms = cost->uptime_ms;
    out->has_bucket = r->net->node->bucket != NULL;
    out->allows_tiers = image_feature(r->net->image, FEATURE_WEIR) >= WEIR_VERSION_TIERS;
    out->client_racks.n = config_list(r->net->config, C_client_rack_ranges).n;
    out->client_racks.v = arena_array(&r->arena, struct slice, out->client_racks.n);
    for (int i = 0; i < out->client_racks.n; i++)
        out->client_racks.v[i] =
            arena_copy(&r->arena, slice_head(config_rack_of_range(r->net->config, i), INT16_MAX));
}

static void respond_with_busiest(struct msg *call)
{
    struct load_call *c = container_of(call, struct load_call, call);
    struct request *r = c->request;
    const struct NodeLoadRequest *in = r->in;
    struct NodeLoadResponse *out = r->out;
    const struct ids brokers = image_broker_ids(r->net->image, &r->arena);
    VECTOR(load_row) rows = {0};

    for (enum load_view view = 0; view < LOAD_VIEWS; view++) {
        const struct load_rows best = load_sum_busiest(&c->sum, view, (enum load_order)in->order, in->limit);

        for (int i = 0; i < best.n; i++)
            *vector_add(&r->arena, &rows) = copy_row(&r->arena, best.v[i]);
    }
    if (in->with_cost)
        fill_costs(r, &c->cost);
    cost_report_drop(&c->cost);
    load_sum_drop(&c->sum);
    arena_drop(&c->arena);
    out->rows.v = rows.v;
    out->rows.n = rows.n;
    out->brokers.v = (int32_t *)brokers.v;
    out->brokers.n = brokers.n;
    request_respond(r);
}

void node_load(struct request *r)
{
    const struct NodeLoadRequest *in = r->in;
    struct NodeLoadResponse *out = r->out;
    const struct node *node = r->net->node;
    uint64_t seed;

    if (!authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        out->error_message = SLICE("Reading the load needs the operation Describe on the cluster.");
    } else if (in->order < 0 || in->order >= LOAD_ORDERS || in->limit < 0 || in->limit > LOAD_ROWS_MAX) {
        out->error_code = err_wire(E_INVALID_REQUEST);
        out->error_message = SLICE("Order or Limit is out of range.");
    }
    if (out->error_code) {
        request_respond(r);
        return;
    }
    struct load_call *c = arena_alloc(&r->arena, sizeof(*c));
    c->request = r;
    io_random(node->io, &seed, sizeof(seed));
    arena_init(&c->arena, node->heap, SIZE_MAX);
    c->arena.allowance = r->arena.allowance;
    load_sum_init(&c->sum, &c->arena, seed);
    cost_report_init(&c->cost, &c->arena, seed);
    loop_call(r->net->loop, node->serving->v[0]->loop, &c->call, add_loop, respond_with_busiest);
}
