#include "broker/monitor/recent.h"
#include "base/time.h"

void recent_init(struct recent *r, struct heap *heap, int64_t now_ns)
{
    const struct earlier_counts start = {.at_ns = now_ns, .metadata_end = -1};

    *r = (struct recent){.heap = heap, .older = start, .newer = start};
}

static void remember_counts(struct recent *r, const struct numbers *n, int64_t now_ns)
{
    vector_drop(r->heap, &r->older.apis);
    r->older = r->newer;
    r->newer = (struct earlier_counts){
        .at_ns = now_ns, .serving_cpu_seconds = n->serving_cpu_seconds, .metadata_end = n->quorum.end};
    for (const struct api_counts *a = n->apis; a < n->apis + n->n_apis; a++)
        *vector_add(r->heap, &r->newer.apis) = (struct earlier_times){a->key, a->origin, a->total};
}

/* A count can be lower than it was, because a scrape lacks the counts of a loop that hangs. */
static struct histogram times_since(const struct earlier_counts *since, const struct api_counts *a)
{
    struct histogram h = a->total;

    each (earlier, since->apis)
        if (earlier->key == a->key && earlier->origin == a->origin)
            for (int i = 0; i < HISTOGRAM_BUCKETS; i++)
                h.buckets[i] -= min(h.buckets[i], earlier->total.buckets[i]);
    return h;
}

struct recent_numbers recent_update(struct recent *r, const struct numbers *n, int64_t now_ns,
                                    struct arena *arena)
{
    if (r->newer.metadata_end < 0) /* the records that the log had at the start aren't recent */
        r->older.metadata_end = r->newer.metadata_end = n->quorum.end;
    if (now_ns - r->newer.at_ns >= (int64_t)RECENT_MS * NS_PER_MS)
        remember_counts(r, n, now_ns);

    const double seconds = (double)max(now_ns - r->older.at_ns, (int64_t)1) / NS_PER_S;
    const double busy_seconds = n->serving_cpu_seconds - r->older.serving_cpu_seconds;
    const double busy_ratio = busy_seconds / seconds / max(n->n_serving_loops, 1);
    const int64_t metadata_records = max(n->quorum.end - r->older.metadata_end, (int64_t)0);
    struct histogram *times = arena_array(arena, *times, n->n_apis + 1);

    for (int i = 0; i < n->n_apis; i++)
        times[i] = times_since(&r->older, &n->apis[i]);
    return (struct recent_numbers){.idle_ratio = 1 - min(max(busy_ratio, 0.0), 1.0),
                                   .metadata_records_per_second = (double)metadata_records / seconds,
                                   .request_times = times};
}

double recent_quantile_ms(const struct histogram *h, double quantile)
{
    double rank = quantile * (double)histogram_count(h);
    double from_ns = 0;

    /* The last bucket has no upper bound, so its durations count as its lower bound. */
    for (int i = 0; i < HISTOGRAM_BUCKETS - 1 && rank > 0; i++) {
        const double in_bucket = (double)h->buckets[i];
        const double to_ns = (double)histogram_bounds_ns[i];

        if (rank <= in_bucket)
            return (from_ns + (to_ns - from_ns) * rank / in_bucket) / NS_PER_MS;
        rank -= in_bucket;
        from_ns = to_ns;
    }
    return from_ns / NS_PER_MS;
}

void recent_drop(struct recent *r)
{
    vector_drop(r->heap, &r->older.apis);
    vector_drop(r->heap, &r->newer.apis);
}
