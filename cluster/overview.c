#include "cluster/overview.h"
#include "cluster/balancer_status.h"

static void names_write(struct json *j, const char *key, struct view_names names)
{
    json_open(j, key, '[');
    each_value (name, names)
        json_text(j, NULL, name);
    json_close(j, ']');
}

static void findings_write(struct json *j, const char *key, const struct diagnosis *d,
                           const int64_t *since_ms)
{
    json_open(j, key, '[');
    each (f, *d) {
        json_open(j, NULL, '{');
        json_str(j, "id", finding_kinds[f->id].name);
        json_str(j, "level", verdict_name(f->level));
        json_str(j, "what", f->what);
        names_write(j, "topics", f->topics);
        names_write(j, "groups", f->groups);
        if (f->next) {
            json_str(j, "next", f->next);
            json_int(j, "since", since_ms[f->id]);
            findings_write(j, "effects", &f->effects, since_ms);
        }
        json_close(j, '}');
    }
    json_close(j, ']');
}

void overview_write_findings(struct json *j, const struct diagnosis *d, const int64_t since_ms[FINDING_KINDS])
{
    findings_write(j, "findings", d, since_ms);
}

void overview_write_balancer(struct json *j, struct arena *a, const struct BalancerStatus *s)
{
    json_open(j, "balancer", '{');
    json_text(j, "mode", s->mode);
    json_str(j, "summary", balancer_status_summary(a, s));
    json_open(j, "moves", '[');
    each (m, s->moves) {
        json_open(j, NULL, '{');
        json_text(j, "topic", m->topic);
        json_int(j, "partition", m->partition);
        json_int(j, "from", m->from);
        json_int(j, "to", m->to);
        json_text(j, "reason", m->reason);
        json_bool(j, "proposed", m->is_proposal);
        json_int(j, "age", m->age_ms);
        json_int(j, "bytes", m->bytes);
        json_int(j, "copied", m->copied);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

void overview_write_backup(struct json *j, const struct view *v)
{
    const struct NodeStatusResponse_BucketStatus *b = view_backup(v);

    if (!b)
        return;
    json_open(j, "backup", '{');
    json_int(j, "age", b->has_point && !b->is_point_broken ? b->point_age_ms : -1);
    json_int(j, "interval", b->point_interval_ms);
    json_close(j, '}');
}

void overview_write_space(struct json *j, int64_t size, int64_t free)
{
    json_int(j, "size", size);
    json_int(j, "free", free);
    json_bool(j, "short", disk_percent_used(size, free) >= finding_kinds[FINDING_DISK_ALMOST_FULL].limit);
}
