#include "tools/client/load_reader.h"

enum { TIMEOUT_MS = 3000, RESPONSE_BYTES = 4 << 20 };

/* Adds one broker's load to the cluster's `sum`, and appends the broker's totals to out->brokers. The first
 * response also tells which brokers are registered, and so which of them are down. */
static void add_response(struct tool *t, const struct MetadataResponse *m, int32_t broker,
                         const struct NodeLoadResponse *load, struct load_sum *sum, struct cluster_load *out)
{
    struct broker_load *total = &out->brokers[out->n_brokers];

    total->id = broker;
    each (row, load->rows) {
        load_sum_add(sum, row);
        if (row->view == LOAD_TOPICS) {
            total->bytes_in += row->bytes_in;
            total->bytes_out += row->bytes_out;
        } else if (row->view == LOAD_USERS) {
            total->requests += row->requests;
            total->errors += row->errors;
        }
    }
    if (out->n_brokers++ == 0)
        missing_nodes_add_stopped(t, &out->missing, m, load->brokers.v, load->brokers.n);
}

bool load_read(struct tool *t, enum load_order order, int limit, bool is_optional, struct cluster_load *out)
{
    /* A row that is small on each broker may be large in the sum, so the brokers send more rows than are
     * shown. */
    const struct NodeLoadRequest in = {.order = (int8_t)order, .limit = LOAD_ROWS_MAX};
    const struct MetadataResponse *m = session_list_brokers(t);
    struct load_sum sum;

    *out = (struct cluster_load){0};
    if (!m)
        return false;
    struct client_call **calls = arena_array(session_arena(t), struct client_call *, m->brokers.n);
    for (int i = 0; i < m->brokers.n; i++) {
        calls[i] = session_queue_call(t, client_node(m->brokers.v[i].node_id), API_NodeLoad, &in);
        calls[i]->only_to_weir = true;
        calls[i]->timeout_ns = TIMEOUT_MS * NS_PER_MS;
        calls[i]->response_more = RESPONSE_BYTES;
    }
    session_wait(t);
    out->brokers = arena_array(session_arena(t), *out->brokers, m->brokers.n);
    load_sum_init(&sum, session_arena(t), (uint64_t)session_now(t));
    for (int i = 0; i < m->brokers.n; i++) {
        const struct NodeLoadResponse *load = calls[i]->err ? &(struct NodeLoadResponse){0} : calls[i]->out;
        const int32_t broker = m->brokers.v[i].node_id;

        if (is_optional && load->error_code)
            continue;
        if (missing_nodes_check(t, &out->missing, broker, calls[i], load->error_code, load->error_message))
            add_response(t, m, broker, load, &sum, out);
    }
    for (enum load_view view = 0; view < LOAD_VIEWS; view++)
        out->views[view] = load_sum_busiest(&sum, view, order, limit);
    load_sum_drop(&sum);
    return !t->ended;
}
