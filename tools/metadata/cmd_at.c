/* `weir metadata at`: prints the cluster's metadata as it was at an offset or a time. */
#include "tools/metadata/cmd_metadata.h"
#include "tools/metadata/print.h"
#include "tools/metadata/words.h"
#include <inttypes.h>

/* clang-format off */
const struct flag flags_metadata_at[] = {
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "only this topic"},
    FLAGS_METADATA,
    {0},
};
/* clang-format on */

static void print_topic_json(struct tool *t, struct json *j, const struct image *i,
                             const struct image_topic *topic)
{
    struct image_partitions w = image_partitions_from(topic, 0);
    const struct image_partition *p;
    char id[UUID_TEXT_LEN + 1];

    uuid_text(topic->id, id);
    json_open(j, NULL, '{');
    json_text(j, "name", topic->name);
    json_str(j, "id", id);
    meta_json_owner(j, topic->owner);
    json_open(j, "partitions", '[');
    for (; (p = image_partitions_next(&w)); tool_flush_if_full(t))
        meta_json_partition(j, NULL, i, p);
    json_close(j, ']');
    json_close(j, '}');
}

static void print_image_json(struct tool *t, const struct image *i, const char *topic)
{
    struct json j = {.out = &t->out};
    struct image_features features = image_features_all(i);
    struct image_brokers brokers = image_brokers_all(i);
    struct image_controllers controllers = image_controllers_all(i);
    struct image_topics topics = image_topics_from(i, SLICE_NULL);
    struct image_configs configs = image_configs_all(i);
    const struct image_feature *f;
    const struct image_broker *b;
    const struct image_controller *r;
    const struct image_topic *listed;
    const struct image_config *c;

    json_open(&j, NULL, '{');
    json_int(&j, "offset", i->offset);
    json_int(&j, "epoch", i->epoch);
    json_int(&j, "timestamp", i->append_ms);
    json_int(&j, "nextProducerId", i->next_producer_id);
    json_open(&j, "features", '[');
    while ((f = image_features_next(&features)))
        meta_json_feature(&j, NULL, f);
    json_close(&j, ']');
    json_open(&j, "brokers", '[');
    while ((b = image_brokers_next(&brokers)))
        meta_json_broker(&j, NULL, b);
    json_close(&j, ']');
    json_open(&j, "controllers", '[');
    while ((r = image_controllers_next(&controllers)))
        meta_json_controller(&j, NULL, r);
    json_close(&j, ']');
    json_open(&j, "topics", '[');
    while ((listed = image_topics_next(&topics)))
        if (!topic || slice_eq(listed->name, SLICE(topic)))
            print_topic_json(t, &j, i, listed);
    json_close(&j, ']');
    json_open(&j, "configs", '[');
    for (; (c = image_configs_next(&configs)); tool_flush_if_full(t))
        if (!topic || (c->type == CONFIG_TOPIC && slice_eq(c->resource, SLICE(topic))))
            meta_json_config(&j, NULL, c);
    json_close(&j, ']');
    json_close(&j, '}');
    bytes_add(&t->out, "\n", 1);
}

static void print_features_and_nodes(struct tool *t, const struct image *i)
{
    struct image_features features = image_features_all(i);
    struct image_brokers brokers = image_brokers_all(i);
    struct image_controllers controllers = image_controllers_all(i);
    const struct image_feature *f;
    const struct image_broker *b;
    const struct image_controller *r;

    rows_printf(&t->rows, "%s\n", meta_image_position(i, &t->arena));
    while ((f = image_features_next(&features)))
        rows_printf(&t->rows, "feature %.*s: %d\n", STR(f->name), f->level);
    if (i->next_producer_id)
        rows_printf(&t->rows, "next producer id: %" PRId64 "\n", i->next_producer_id);
    while ((b = image_brokers_next(&brokers))) {
        rows_printf(&t->rows, "broker %d: ", b->reg.id);
        meta_text_broker(b, &t->out);
        rows_printf(&t->rows, "\n");
    }
    while ((r = image_controllers_next(&controllers)))
        rows_printf(&t->rows, "controller %d: %s\n", r->reg.id,
                    meta_endpoints_text(r->reg.endpoints, r->reg.n_endpoints, &t->arena));
}

/* Ends a line, and names the owner on it. The owner is left out if it equals `implied`, which is the owner of
 * the enclosing topic. */
static void print_owner(struct tool *t, struct slice owner, struct slice implied)
{
    struct slice name = owner.len ? owner : SLICE("unknown");

    if (!slice_eq(owner, implied))
        rows_printf(&t->rows, "  owner %.*s", STR(name));
    rows_printf(&t->rows, "\n");
}

static void print_topic_text(struct tool *t, const struct image *i, const struct image_topic *topic)
{
    struct image_partitions w = image_partitions_from(topic, 0);
    struct image_configs configs = image_configs_of(i, CONFIG_TOPIC, topic->name);
    const struct image_partition *p;
    const struct image_config *c;
    char id[UUID_TEXT_LEN + 1];

    uuid_text(topic->id, id);
    rows_printf(&t->rows, "topic %.*s: id %s, %u partitions", STR(topic->name), id, topic->partitions.count);
    print_owner(t, topic->owner, SLICE_NULL);
    while ((c = image_configs_next(&configs))) {
        rows_printf(&t->rows, "  %.*s=%.*s", STR(c->name), STR(meta_config_value(c)));
        print_owner(t, c->owner, topic->owner);
    }
    for (; (p = image_partitions_next(&w)); tool_flush_if_full(t)) {
        rows_printf(&t->rows, "  %d: ", partition_index(p));
        meta_text_partition(i, p, &t->out);
        print_owner(t, partition_owner(p), topic->owner);
    }
}

static void print_acls_and_quotas(struct tool *t, const struct image *i)
{
    struct image_acls acls = image_acls_all(i);
    struct image_quotas quotas = image_quotas_all(i);
    const struct image_acl *a;
    const struct image_quota *q;

    for (; (a = image_acls_next(&acls)); tool_flush_if_full(t))
        rows_printf(&t->rows, "acl: %s\n", meta_acl_text(&a->acl, &t->arena));
    for (; (q = image_quotas_next(&quotas)); tool_flush_if_full(t))
        rows_printf(&t->rows, "quota of %s: %.*s=%g\n", meta_quota_entity_text(&q->quota, &t->arena),
                    STR(q->quota.name), q->quota.value);
}

static void print_image_text(struct tool *t, const struct image *i, const char *topic)
{
    struct image_topics topics = image_topics_from(i, SLICE_NULL);
    struct image_configs configs = image_configs_all(i);
    const struct image_topic *listed;
    const struct image_config *c;

    if (!topic)
        print_features_and_nodes(t, i);
    while ((listed = image_topics_next(&topics)))
        if (!topic || slice_eq(listed->name, SLICE(topic)))
            print_topic_text(t, i, listed);
    for (; !topic && (c = image_configs_next(&configs)); tool_flush_if_full(t))
        if (c->type != CONFIG_TOPIC) {
            rows_printf(&t->rows, "config of %s: %.*s=%.*s",
                        meta_resource_text(c->type, c->resource, &t->arena), STR(c->name),
                        STR(meta_config_value(c)));
            print_owner(t, c->owner, SLICE_NULL);
        }
    if (!topic)
        print_acls_and_quotas(t, i);
}

void cmd_metadata_at(struct tool *t)
{
    const char *topic = flag_text(&t->flags, "topic");
    struct meta_point point = META_END;
    int words = meta_index_after_path(t);
    struct meta_location p;
    struct meta_walk w;

    if (!meta_open(t, &p) || (t->flags.n_rest > words && !meta_point(t, t->flags.rest[words], &point)) ||
        !meta_walk_open(&w, t, &p, point, false))
        return;
    struct image *i = meta_walk_to(&w, point);
    if (i) {
        if (topic && !image_topic_by_name(i, SLICE(topic)))
            tool_fail(t, "there was no topic %s (%s)", topic, meta_image_position(i, &t->arena));
        else if (!rows_are_text(&t->rows)) /* JSON and text differ in content and order */
            print_image_json(t, i, topic);
        else
            print_image_text(t, i, topic);
        image_unref(i, &w.state.free_list);
    }
    meta_walk_close(&w);
}
