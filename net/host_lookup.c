#include "net/host_lookup.h"
#include "base/text/ip.h"

static void resolve_host(struct pool_job *job)
{
    struct lookup *l = container_of(job, struct lookup, job);

    l->err = addr_resolve(l->io, l->host, l->port, l->v, l->max, &l->n);
}

static void on_resolved(struct msg *call)
{
    struct lookup *l = container_of(call, struct lookup, job.call);

    l->done(l);
}

void host_lookup_start(struct loop *here, struct pool_queue *dialing, struct lookup *l)
{
    if (ip_parse(SLICE(l->host), l->v[0].ip)) {
        l->v[0].port = l->port;
        l->n = 1;
        l->err = E_OK;
        loop_post(here, &l->job.call, on_resolved);
        return;
    }
    l->n = 0;
    l->err = E_CANCELED; /* This result stays if the job is canceled before it runs. */
    pool_call(here, dialing, &l->job, resolve_host, on_resolved);
}

bool host_may_move(struct slice host)
{
    uint8_t ip[IP_BYTES];

    return !ip_parse(host, ip) && !slice_eq(host, SLICE("localhost"));
}
