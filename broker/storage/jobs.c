/* Keeps the pool's jobs on one log from disturbing each other (store.h, "work in the pool"). */
#include "broker/storage/store_internal.h"

struct pool_queue *store_queue(const struct store *st, const struct open_log *o, enum dir_work kind)
{
    return &st->dirs[o->stored->dir].queues[kind];
}

static void grant_first_reservation(struct open_log *o)
{
    if (o->n_jobs == 0 && !list_empty(&o->reservations))
        loop_return(list_first(&o->reservations, struct log_reservation, link)->call);
}

bool store_job_begin(struct open_log *o)
{
    if (!list_empty(&o->reservations))
        return false;
    o->n_jobs++;
    return true;
}

void store_job_end(struct open_log *o)
{
    ASSERT(o->n_jobs > 0);
    o->n_jobs--;
    grant_first_reservation(o);
}

void store_reserve(struct open_log *o, struct log_reservation *r, struct msg *call)
{
    bool first = list_empty(&o->reservations);

    r->call = call;
    list_add(&o->reservations, &r->link);
    if (first)
        grant_first_reservation(o);
}

void store_release(struct open_log *o)
{
    ASSERT(o->n_jobs == 0 && !list_empty(&o->reservations));
    list_remove(o->reservations.next);
    grant_first_reservation(o);
}
