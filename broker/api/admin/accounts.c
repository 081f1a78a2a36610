/* The requests of `weir accounts`: ListAccounts, ListOwned and RemoveOwned.
 *
 * Both lists need DESCRIBE on the cluster, which already shows the users in ACLs and credentials. An item is
 * listed only to a client that may describe it. A removal needs ALTER on the cluster, and also DELETE on the
 * group or WRITE on the transactional id. */
#include "base/text/text.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/node/state_users.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/step/owned_items.h"
#include "metadata/program.h"
#include "metadata/topic_name.h"
#include "proto/bigend.h"
#include "proto/schema/ListAccounts.h"
#include "proto/schema/ListOwned.h"
#include "proto/schema/RemoveOwned.h"

/* The kinds of items that a coordinator keeps, and the right that removing such an item needs. */
static const struct coordinated {
    const struct coordinator_kind *coordinator;
    enum acl_resource resource;
    enum acl_operation removal;
    enum err denied;
} COORDINATED[] = {
    [OWNED_GROUPS] = {&group_coordinator, RES_GROUP, OP_DELETE, E_GROUP_AUTHORIZATION_FAILED},
    [OWNED_TRANSACTIONAL_IDS] = {&transaction_coordinator, RES_TRANSACTIONAL_ID, OP_WRITE,
                                 E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED},
};

/* Returns NULL if no coordinator keeps items of that kind. */
static const struct coordinated *find_coordinated(int8_t kind)
{
    return kind == OWNED_GROUPS || kind == OWNED_TRANSACTIONAL_IDS ? &COORDINATED[kind] : NULL;
}

/* ---- ListAccounts ---- */

void list_accounts(struct request *r)
{
    struct ListAccountsResponse *out = r->out;
    struct state_entries entries = {0};

    if (authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME))
        entries = state_entries(r->net->node, r->net->image, &r->arena);
    else
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    PROTO_ARRAY_NEW(&r->arena, ListAccountsResponse_Entry, out->entries, entries.n);
    for (int i = 0; i < entries.n; i++)
        out->entries.v[i] = (struct ListAccountsResponse_Entry){.user = entries.v[i].user,
                                                                .kind = (int8_t)entries.v[i].kind,
                                                                .bytes = (int64_t)entries.v[i].bytes};
    request_respond(r);
}

/* ---- ListOwned: topics and settings. The cursor is the next key of the image ---- */

/* Fills a page with the topics that the user has created, or to which the user has added partitions. */
static void list_topics(struct request *r, struct slice cursor, struct owned_page *page)
{
    struct ListOwnedResponse *out = r->out;
    struct image_topics topics = image_topics_from(r->net->image, cursor);
    const struct image_topic *t;

    while ((t = image_topics_next(&topics)) && !owned_page_is_full(page)) {
        const size_t created = slice_eq(t->owner, page->user); /* 1 or 0 */
        size_t partitions = 0;
        const struct image_partition *p;

        page->visits += 1 + t->partitions.count;
        for (struct image_partitions w = image_partitions_from(t, 0); (p = image_partitions_next(&w));)
            partitions += slice_eq(partition_owner(p), page->user);
        if (created + partitions == 0)
            continue;
        if (!may(r, OP_DESCRIBE, RES_TOPIC, t->name)) {
            out->hidden++;
            continue;
        }
        const char *detail = arena_printf(&r->arena, "%zu of %u partitions", partitions, t->partitions.count);
        size_t bytes = image_memory_for(r->net->image, topics_amount(created, partitions, page->user));
        owned_page_add(page, &r->arena,
                       (struct ListOwnedResponse_Item){.name = t->name,
                                                       .detail = SLICE(detail),
                                                       .bytes = (int64_t)bytes,
                                                       .last_used_ms = OWNED_USE_UNKNOWN});
    }
    if (t)
        out->next_cursor = arena_copy(&r->arena, t->name);
}

static void list_settings(struct request *r, struct slice cursor, struct owned_page *page)
{
    enum { SETTING_SHOWN_MAX = 200 };
    struct ListOwnedResponse *out = r->out;
    struct image_configs configs = image_configs_from_key(r->net->image, cursor);
    const struct image_config *c;

    while ((c = image_configs_next(&configs)) && !owned_page_is_full(page)) {
        const enum acl_resource of = acl_resource_of_settings(c->type);
        struct slice name = slice_head(c->name, SETTING_SHOWN_MAX);

        page->visits++;
        if (!slice_eq(c->owner, page->user))
            continue;
        if (!may(r, OP_DESCRIBE_CONFIGS, of, of == RES_CLUSTER ? CLUSTER_NAME : c->resource)) {
            page->bytes +=
                c->resource.len; /* the check of a long name is work too, and ends the page sooner */
            out->hidden++;
            continue;
        }
        const char *detail = arena_printf(&r->arena, "%s %.*s", acl_resource_name((int)of), STR(name));
        owned_page_add(page, &r->arena,
                       (struct ListOwnedResponse_Item){.name = c->resource,
                                                       .detail = SLICE(detail),
                                                       .bytes = (int64_t)config_amount(c).bytes,
                                                       .last_used_ms = OWNED_USE_UNKNOWN});
    }
    if (c)
        out->next_cursor = arena_copy(&r->arena, c->key);
}

/* ---- ListOwned: groups and transactional ids. The cursor is a partition, its leader epoch, and owned_page.at ---- */

enum { CURSOR_PARTITION = 0, CURSOR_EPOCH = 4, CURSOR_AT = 8, CURSOR_BYTES = 12 };

struct listing {
    const struct coordinated *kind;
    struct owned_page page;
    uint32_t partition, leader_epoch;
    uint8_t next_cursor[CURSOR_BYTES];
};

/* Sends the items that the client may describe. After a full page the cursor stays in the same partition, and
 * otherwise it moves to the start of the next partition. */
static void respond_with_page(struct request *r)
{
    struct ListOwnedResponse *out = r->out;
    struct listing *l = r->state;
    bool continues = owned_page_is_full(&l->page);

    out->error_code = l->page.error_code;
    out->items.v = l->page.items.v;
    each (item, l->page.items)
        if (may(r, OP_DESCRIBE, l->kind->resource, item->name))
            out->items.v[out->items.n++] = *item;
    out->hidden = l->page.items.n - out->items.n;
    put_be32(l->next_cursor + CURSOR_PARTITION, continues ? l->partition : l->partition + 1);
    put_be32(l->next_cursor + CURSOR_EPOCH, continues ? l->leader_epoch : 0);
    put_be32(l->next_cursor + CURSOR_AT, continues ? l->page.at : 0);
    out->next_cursor = slice_of(l->next_cursor, CURSOR_BYTES);
    request_respond(r);
}

/* Asks the coordinator of the cursor's partition for the next page. Beyond the last partition, the response
 * is empty and has no cursor. */
static void list_coordinated(struct request *r, const struct coordinated *kind)
{
    static const uint8_t first[CURSOR_BYTES];
    const struct ListOwnedRequest *in = r->in;
    const uint8_t *cursor = in->cursor.len > 0 ? in->cursor.p : first;
    const struct image_topic *topic = image_topic_by_name(r->net->image, SLICE(kind->coordinator->topic));
    const uint32_t partition = get_be32(cursor + CURSOR_PARTITION);
    const struct image_partition *p = topic ? image_partition(topic, (int32_t)partition) : NULL;
    struct ListOwnedResponse *out = r->out;

    if (!p) {
        request_respond(r);
        return;
    }
    struct listing *l = arena_alloc(&r->arena, sizeof(*l));

    r->state = l;
    *l = (struct listing){.kind = kind,
                          .page.user = in->user,
                          .partition = partition,
                          .leader_epoch = (uint32_t)p->leader_epoch};
    /* After a change of the leader, the items were loaded again in another order, so the partition's list
     * begins anew. */
    if (get_be32(cursor + CURSOR_EPOCH) == l->leader_epoch)
        l->page.at = get_be32(cursor + CURSOR_AT);
    out->node_id = p->leader;
    struct coordinator_calls *calls = coordinator_calls_new(r, kind->coordinator, respond_with_page);

    if (program_of_node(r->net->image, p->leader) != PROGRAM_KAFKA) /* Kafka has no accounts */
        coordinator_calls_add_at(calls, p, NULL, &l->page);
    coordinator_calls_send(calls);
}

void list_owned(struct request *r)
{
    const struct ListOwnedRequest *in = r->in;
    const struct coordinated *kind = find_coordinated(in->kind);
    struct ListOwnedResponse *out = r->out;
    struct owned_page page = {.user = in->user};

    if (!authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    } else if (kind && (in->cursor.len == 0 || in->cursor.len == CURSOR_BYTES)) {
        list_coordinated(r, kind);
        return;
    } else if (in->kind == OWNED_TOPICS) {
        list_topics(r, in->cursor, &page);
    } else if (in->kind == OWNED_SETTINGS) {
        list_settings(r, in->cursor, &page);
    } else {
        out->error_code = err_wire(E_INVALID_REQUEST);
    }
    out->items.v = page.items.v;
    out->items.n = page.items.n;
    request_respond(r);
}

/* ---- RemoveOwned ---- */

void remove_owned(struct request *r)
{
    enum { TOMBSTONE_BYTES = 512 * 1024 }; /* what one request may write, divided among its names */
    const struct RemoveOwnedRequest *in = r->in;
    const struct coordinated *kind = find_coordinated(in->kind);
    struct RemoveOwnedResponse *out = r->out;

    if (!authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME))
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    else if (!kind || in->names.n > OWNED_REMOVALS_MAX)
        out->error_code = err_wire(E_INVALID_REQUEST);
    if (out->error_code) {
        request_respond(r);
        return;
    }
    struct coordinator_calls *calls = coordinator_calls_new(r, kind->coordinator, request_respond);

    out->results.n = in->names.n;
    out->results.v = arena_array(&r->arena, *out->results.v, in->names.n);
    for (int i = 0; i < in->names.n; i++) {
        struct owned_removal *one = arena_alloc(&r->arena, sizeof(*one));

        *one = (struct owned_removal){.user = in->user,
                                      .name = in->names.v[i],
                                      .idle_since_ms = in->idle_since_ms,
                                      .tombstone_bytes = TOMBSTONE_BYTES / (size_t)in->names.n};
        if (authorize(r, kind->removal, kind->resource, one->name))
            coordinator_calls_add(calls, one->name, one, &out->results.v[i]);
        else
            out->results.v[i] = err_wire(kind->denied);
    }
    coordinator_calls_send(calls);
}
