/* Corrects the status reports of queries by what the group and the topics say now. If the user may not ask
 * the group or the topics, a report stays as it is. */
#include "sql/running/reporter.h"
#include "sql/service/members.h"

bool sql_status_list_servers(struct sql_cluster *c, struct arena *a, const char *service_id,
                             struct sql_servers *out, struct sql_error *e)
{
    return sql_members_list(c, a, sql_members_group(a, service_id), out, e);
}

static bool has_server(const struct sql_servers *servers, const char *name)
{
    for (int i = 0; name && i < servers->n; i++)
        if (strcmp(servers->v[i].name, name) == 0)
            return true;
    return false;
}

static bool has_topic(const struct sql_topics *topics, const char *name)
{
    each (topic, *topics)
        if (strcmp(topic->name, name) == 0)
            return true;
    return false;
}

static bool measure_lag(struct sql_cluster *c, struct arena *a, struct sql_report *r, struct sql_error *e)
{
    int64_t lag = 0;

    each (input, r->inputs) {
        struct sql_offsets ends;

        if (!sql_cluster_list_offsets(c, a, input->topic, SQL_LAST_STABLE, &ends, e))
            return false;
        lag += sql_report_input_lag(input, ends.sum);
    }
    r->lag = r->inputs.n > 0 ? lag : -1;
    return true;
}

bool sql_status_read(struct sql_cluster *c, struct arena *a, const char *service_id, struct sql_reports *out,
                     struct sql_error *e)
{
    struct sql_servers servers;
    struct sql_topics topics = {0};
    struct sql_error why;
    bool is_available = true; /* After an outage shows, each further request would wait for its timeout. */

    if (!sql_reports_read(c, a, service_id, out, e) ||
        (out->n > 0 && !sql_cluster_list_topics(c, a, &topics, e)))
        return false;

    const bool knows_servers = out->n > 0 && sql_status_list_servers(c, a, service_id, &servers, &why);

    for (int i = out->n - 1; i >= 0; i--) {
        struct sql_report *r = &out->v[i];

        /* A server that has died couldn't report that its query has stopped. */
        if (knows_servers && !r->is_headless && !has_server(&servers, r->server)) {
            r->server = NULL;
            if (r->state == SQL_QUERY_RUNNING)
                r->state = SQL_QUERY_WAITING;
        }
        /* A query from a file has no entry in the catalog. It exists as long as its state's topic does. */
        if (r->is_headless && !has_topic(&topics, r->state_topic))
            vector_remove(out, i, 1);
        else if (r->state != SQL_QUERY_RUNNING && is_available)
            is_available = measure_lag(c, a, r, &why) || !why.retriable;
    }
    return true;
}
