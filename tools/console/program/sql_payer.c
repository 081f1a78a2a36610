/* Keeps track of the user for whom a handle of sql/common/cluster.h works, the "payer" (metadata/payer.h),
 * and of how long each payer's quota makes it wait before it writes again.
 *
 * Memory: a user is remembered only while it must wait. */
#include "base/containers/map.h"
#include "metadata/acl.h"
#include "metadata/payer.h"
#include "tools/console/program/sql_cluster.h"
#include <pthread.h>

struct sql_waits {
    pthread_mutex_t lock;
    struct map by_payer;
};

struct wait {
    struct slice payer;
    int64_t until_ms;
};

/* ---- the handle ---- */

void sql_cluster_work_for(struct sql_cluster *c, struct sql_identity who)
{
    struct heap *heap = c->console->heap;
    struct bytes header = {.heap = heap};

    if (who.principal)
        bytes_printf(&header, PAYER_HEADER ":%s;%s", who.principal, who.host ?: "");
    if (!slice_eq(bytes_slice(&header), SLICE(c->payer_header ?: ""))) {
        sql_cluster_drop_schemas(c); /* the next user may not be allowed to read the cached schemas */
        heap_free(heap, c->payer_header);
        heap_free(heap, c->payer);
        c->payer_header = who.principal ? heap_str(heap, bytes_slice(&header)) : NULL;
        c->payer = who.principal ? heap_str(heap, principal_split(SLICE(who.principal)).name) : NULL;
    }
    bytes_drop(&header);
}

rd_kafka_conf_t *sql_cluster_copy_payers_conf(struct sql_cluster *c)
{
    rd_kafka_conf_t *conf = sql_cluster_copy_conf(c);
    struct bytes id = {.heap = c->console->heap};

    if (!c->payer)
        return conf;
    bytes_printf(&id, PAYER_CLIENT_ID_PREFIX "%s", c->payer);
    bytes_add(&id, "", 1);
    sql_conf_set(conf, "client.id", (const char *)id.p);
    bytes_drop(&id);
    return conf;
}

/* ---- waits ---- */

struct sql_waits *sql_waits_new(struct heap *heap, uint64_t seed)
{
    struct sql_waits *all = heap_alloc(heap, sizeof(*all));

    *all = (struct sql_waits){.lock = PTHREAD_MUTEX_INITIALIZER};
    map_init(&all->by_payer, heap, seed);
    return all;
}

static void forget_waits_until(struct sql_waits *all, int64_t now_ms)
{
    map_each (struct wait, w, &all->by_payer)
        if (w->until_ms <= now_ms)
            heap_free(all->by_payer.heap, map_remove(&all->by_payer, w->payer));
}

void sql_waits_drop(struct sql_waits *all)
{
    struct heap *heap = all->by_payer.heap;

    forget_waits_until(all, INT64_MAX);
    map_drop(&all->by_payer);
    heap_free(heap, all);
}

void sql_waits_add(struct sql_waits *all, const char *payer, int wait_ms)
{
    const int64_t now_ms = console_now_us() / 1000;

    (void)pthread_mutex_lock(&all->lock);
    struct wait *w = map_get(&all->by_payer, SLICE(payer));

    if (!w) {
        forget_waits_until(all, now_ms);
        w = heap_alloc(all->by_payer.heap, sizeof(*w) + strlen(payer));
        w->payer = slice_copy_to(w + 1, SLICE(payer));
        map_put(&all->by_payer, w->payer, w);
    }
    w->until_ms = max(w->until_ms, now_ms + wait_ms);
    (void)pthread_mutex_unlock(&all->lock);
}

int64_t sql_cluster_quota_wait_ms(struct sql_cluster *c)
{
    if (!c->payer)
        return 0;
    (void)pthread_mutex_lock(&c->waits->lock);
    const struct wait *w = map_get(&c->waits->by_payer, SLICE(c->payer));
    const int64_t until_ms = w ? w->until_ms : 0;
    (void)pthread_mutex_unlock(&c->waits->lock);

    return max(0, until_ms - sql_cluster_monotonic_ms(c));
}
