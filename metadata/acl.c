#include "metadata/acl.h"
#include "base/containers/map.h"
#include "metadata/kinds/kinds.h"
#include "proto/bigend.h"

/* Three maps of the image hold each ACL. The keys of the second and third map are suffixes of the first map's
 * key:
 *
 *   acl_rules   hash of the principal's name (8 bytes)  type  pattern  resource  id
 *   acl_names                                           type  pattern  resource  id
 *   acls                                                                         id
 *
 * The keys encode a resource's name so that names sort in reverse order: "abc" comes before "ab" and "a". So
 * one walk from "abc" on finds all ACLs that cover that name, and skips the other ACLs in between. The walk
 * finds first the literal ACLs, then those for prefixes of the name, and last those for "*", which has the
 * key of an empty prefix. */
enum { HASH_BYTES = 8, TYPE_AND_PATTERN_BYTES = 2, ID_BYTES = sizeof(struct uuid) };
enum { NAME_END = 0xff }; /* follows the resource's name in a key */
/* A search puts at most this many bytes of a name into its key, so that the key fits on the stack. The rest
 * of a longer name is compared with each ACL that the search finds. */
enum { NAME_SOUGHT = 400 };
/* The seed for the hash of a principal's name needn't be secret, because a collision only costs time. */
enum { SEED = 1 };

static const char *const operations[] = {[OP_ANY] = "ANY",
                                         [OP_ALL] = "ALL",
                                         [OP_READ] = "READ",
                                         [OP_WRITE] = "WRITE",
                                         [OP_CREATE] = "CREATE",
                                         [OP_DELETE] = "DELETE",
                                         [OP_ALTER] = "ALTER",
                                         [OP_DESCRIBE] = "DESCRIBE",
                                         [OP_CLUSTER_ACTION] = "CLUSTER_ACTION",
                                         [OP_DESCRIBE_CONFIGS] = "DESCRIBE_CONFIGS",
                                         [OP_ALTER_CONFIGS] = "ALTER_CONFIGS",
                                         [OP_IDEMPOTENT_WRITE] = "IDEMPOTENT_WRITE",
                                         [OP_CREATE_TOKENS] = "CREATE_TOKENS",
                                         [OP_DESCRIBE_TOKENS] = "DESCRIBE_TOKENS",
                                         [OP_TWO_PHASE_COMMIT] = "TWO_PHASE_COMMIT"};
static const char *const resources[] = {[RES_ANY] = "ANY",
                                        [RES_TOPIC] = "TOPIC",
                                        [RES_GROUP] = "GROUP",
                                        [RES_CLUSTER] = "CLUSTER",
                                        [RES_TRANSACTIONAL_ID] = "TRANSACTIONAL_ID",
                                        [RES_DELEGATION_TOKEN] = "DELEGATION_TOKEN",
                                        [RES_USER] = "USER"};
static const char *const patterns[] = {
    [ACL_ANY_PATTERN] = "ANY", [ACL_MATCH] = "MATCH", [ACL_LITERAL] = "LITERAL", [ACL_PREFIXED] = "PREFIXED"};
static const char *const permissions[] = {
    [ACL_ANY_PERMISSION] = "ANY", [ACL_DENY] = "DENY", [ACL_ALLOW] = "ALLOW"};

#define NAME_IN(table, n) ((n) >= 0 && (n) < (int)(sizeof(table) / sizeof((table)[0])) ? (table)[n] : NULL)

const char *acl_operation_name(int number)
{
    return NAME_IN(operations, number);
}

const char *acl_resource_name(int number)
{
    return NAME_IN(resources, number);
}

const char *acl_pattern_name(int number)
{
    return NAME_IN(patterns, number);
}

const char *acl_permission_name(int number)
{
    return NAME_IN(permissions, number);
}

struct slice principal_join(struct slice type, struct slice name, struct arena *a)
{
    size_t len = type.len + 1 + name.len;
    uint8_t *text = arena_alloc(a, len);

    if (type.len)
        memcpy(text, type.p, type.len);
    text[type.len] = ':';
    if (name.len)
        memcpy(text + type.len + 1, name.p, name.len);
    return slice_of(text, len);
}

struct principal principal_split(struct slice text)
{
    const uint8_t *colon = text.len ? memchr(text.p, ':', text.len) : NULL;

    if (!colon)
        return (struct principal){.type = slice_of(text.p, 0), .name = text};
    const size_t type_len = (size_t)(colon - text.p);

    return (struct principal){.type = slice_of(text.p, type_len),
                              .name = slice_of(colon + 1, text.len - type_len - 1)};
}

/* ---- keys ---- */

/* Writes a resource's name as a part of a key, and returns the number of bytes written. Each byte is
 * inverted, so that names sort in reverse order. No encoded byte may be NAME_END, so the two highest values,
 * 0xfe and 0xff, take two bytes each. */
static size_t encode_name(uint8_t *to, struct slice name)
{
    uint8_t *at = to;

    for (size_t i = 0; i < name.len; i++) {
        if (name.p[i] < 0xfe) {
            *at++ = (uint8_t)(0xfe - name.p[i]);
        } else {
            *at++ = 0;
            *at++ = (uint8_t)(0xff - name.p[i]);
        }
    }
    return (size_t)(at - to);
}

static size_t encoded_name_len(struct slice name)
{
    size_t len = name.len;

    for (size_t i = 0; i < name.len; i++)
        len += name.p[i] >= 0xfe;
    return len;
}

/* Copies `text` to *at, advances *at, and returns the copy. */
static struct slice copy_text(uint8_t **at, struct slice text)
{
    struct slice out = slice_of(*at, text.len);

    if (text.len)
        memcpy(*at, text.p, text.len);
    *at += text.len;
    return out;
}

struct image_acl *image_acl_make(struct free_list *fl, const struct AccessControlEntryRecord *r)
{
    const bool is_wildcard = r->pattern_type == ACL_LITERAL && slice_eq(r->resource_name, SLICE("*"));
    const struct slice name = is_wildcard ? SLICE_NULL : r->resource_name;
    const size_t key_len = HASH_BYTES + TYPE_AND_PATTERN_BYTES + encoded_name_len(name) + 1 + ID_BYTES;
    struct image_acl *a =
        heap_alloc(fl->heap, sizeof(*a) + key_len + r->resource_name.len + r->principal.len + r->host.len);
    uint8_t *key = (uint8_t *)(a + 1);
    uint8_t *at = key + HASH_BYTES;

    a->ref.refs = 3; /* one for each map */
    a->acl = *r;

    /* The three keys share their bytes, which follow the struct. The hash is written below, once the
     * principal is parsed. */
    *at++ = (uint8_t)r->resource_type;
    *at++ = is_wildcard ? ACL_PREFIXED : (uint8_t)r->pattern_type;
    at += encode_name(at, name);
    *at++ = NAME_END;
    memcpy(at, r->id.b, ID_BYTES);
    a->id_key = slice_of(at, ID_BYTES);
    a->rule_key = slice_of(key, key_len);
    a->name_key = slice_of(key + HASH_BYTES, key_len - HASH_BYTES);
    at += ID_BYTES;

    /* The ACL outlives its record, so the texts are copied behind the key. */
    a->acl.resource_name = copy_text(&at, r->resource_name);
    a->acl.principal = copy_text(&at, r->principal);
    a->acl.host = copy_text(&at, r->host);

    /* The principal and the host are parsed once here, and not for each request. */
    a->who = principal_split(a->acl.principal);
    put_be64(key, map_hash(SEED, a->who.name));
    a->any_host = slice_eq(a->acl.host, SLICE("*"));
    a->host_known = !a->any_host && ip_range_parse(a->acl.host, &a->hosts);
    return a;
}

/* ---- searching ---- */

/* An iterator over the ACLs that cover one resource. In the map acl_rules, the iterator finds the ACLs whose
 * principal has one hash. In the map acl_names, it finds the ACLs of all principals. */
struct acl_search {
    const struct pmap *map;
    bool is_past_literals; /* only ACLs for prefixes and for "*" are left */
    struct slice name;     /* of the resource */
    struct pmap_iter it;
    uint8_t key[HASH_BYTES + TYPE_AND_PATTERN_BYTES + 2 * NAME_SOUGHT + 1];
    size_t head_len; /* of the part of `key` before the pattern, which is the same for the whole search */
    size_t key_len;
};

/* Sets s->key to the lowest key of the ACLs whose name is the first `len` bytes of the resource's name, and
 * returns that key. The key has at most NAME_SOUGHT of these bytes. */
static struct slice search_key(struct acl_search *s, size_t len)
{
    s->key[s->head_len] = s->is_past_literals ? ACL_PREFIXED : ACL_LITERAL;
    s->key_len = s->head_len + 1;
    s->key_len += encode_name(s->key + s->key_len, slice_of(s->name.p, min(len, NAME_SOUGHT)));
    if (len <= NAME_SOUGHT)
        s->key[s->key_len++] = NAME_END;
    return slice_of(s->key, s->key_len);
}

/* Starts a search for the ACLs that cover the resource `name`. `hash` is that of a principal for the map
 * acl_rules, and NULL for acl_names. If `from` is ACL_PREFIXED, the search skips the literal ACLs, except
 * those for "*". */
static void search_begin(struct acl_search *s, const struct pmap *map, const uint64_t *hash,
                         enum acl_resource type, enum acl_pattern from, struct slice name)
{
    s->map = map;
    s->is_past_literals = from == ACL_PREFIXED;
    s->name = name;
    s->head_len = 0;
    if (hash) {
        put_be64(s->key, *hash);
        s->head_len = HASH_BYTES;
    }
    s->key[s->head_len++] = (uint8_t)type;
    s->it = pmap_from(map, search_key(s, name.len));
}

static size_t common_prefix_len(struct slice a, struct slice b)
{
    const size_t n = min(a.len, b.len);
    size_t i = 0;

    while (i < n && a.p[i] == b.p[i])
        i++;
    return i;
}

/* Returns the next ACL that covers the resource, or NULL at the end. The search jumps over the ACLs of other
 * resources, so that thousands of those don't slow a request down. */
static const struct image_acl *search_next(struct acl_search *s)
{
    for (const struct image_acl *a; (a = (const struct image_acl *)pmap_next(&s->it));) {
        const struct slice key = s->map->kind->key(&a->ref);

        if (memcmp(key.p, s->key, s->head_len) != 0)
            return NULL; /* the ACLs of another principal or resource type begin here */
        if (!s->is_past_literals) {
            if (key_has_prefix(key, slice_of(s->key, s->key_len))) {
                if (slice_eq(a->acl.resource_name, s->name))
                    return a;
                continue; /* the names differ only after NAME_SOUGHT bytes */
            }
            /* The resource has no further literal ACL. Jump to the longest prefix of its name, unless the
             * iterator is already there. */
            s->is_past_literals = true;
            if (slice_cmp(key, search_key(s, s->name.len)) < 0) {
                pmap_skip_to(&s->it, slice_of(s->key, s->key_len));
                continue;
            }
        }
        const bool is_wildcard = a->acl.pattern_type == ACL_LITERAL;
        const struct slice prefix = is_wildcard ? SLICE_NULL : a->acl.resource_name;
        const size_t common = common_prefix_len(prefix, s->name);

        if (common == prefix.len)
            return a;
        /* This ACL is for other resources, and the next prefix that can match is the common part. For
         * example, if the search for "orders" finds the prefix "orb", it jumps to "or". */
        if (common < NAME_SOUGHT)
            pmap_skip_to(&s->it, search_key(s, common));
    }
    return NULL;
}

/* ---- deciding ---- */

/* Returns true if the ACL is for the operation `op`, or allows an operation that includes `op`. */
static bool operation_covers(const struct AccessControlEntryRecord *a, enum acl_operation op)
{
    if (a->operation == OP_ALL || a->operation == (int)op)
        return true;
    if (a->permission_type != ACL_ALLOW)
        return false;
    const bool includes_describe = a->operation == OP_READ || a->operation == OP_WRITE ||
                                   a->operation == OP_DELETE || a->operation == OP_ALTER;

    if (op == OP_DESCRIBE)
        return includes_describe;
    return op == OP_DESCRIBE_CONFIGS && a->operation == OP_ALTER_CONFIGS;
}

static bool principal_eq(struct principal a, struct principal b)
{
    return slice_eq(a.name, b.name) && slice_eq(a.type, b.type);
}

/* Returns true if the ACL counts for a client at the address `ip`. A NULL `ip` asks for at least one address:
 * then a permission for any host counts, but a denial only if it is for all hosts. */
static bool host_matches(const struct image_acl *a, const uint8_t *ip)
{
    if (a->any_host)
        return true;
    if (!a->host_known)
        return false;
    if (!ip)
        return a->acl.permission_type == ACL_ALLOW;
    return ip_range_has(&a->hosts, ip);
}

static bool acl_applies(const struct image_acl *a, const struct acl_question *q)
{
    return operation_covers(&a->acl, q->operation) && principal_eq(a->who, q->who) && host_matches(a, q->ip);
}

/* Decides by the ACLs that name exactly the principal q->who. Returns `result`, the outcome so far, if none
 * of those ACLs applies. */
static enum acl_result decide_for_principal(const struct image *i, const struct acl_question *q,
                                            enum acl_result result)
{
    const uint64_t hash = map_hash(SEED, q->who.name);
    struct acl_search search;

    search_begin(&search, &i->acl_rules, &hash, q->type, ACL_LITERAL, q->name);
    for (const struct image_acl *a; (a = search_next(&search));) {
        if (!acl_applies(a, q))
            continue;
        if (a->acl.permission_type != ACL_ALLOW)
            return ACL_DENIED;
        result = ACL_ALLOWED;
    }
    return result;
}

/* The ACLs of "User:*" apply to every client. */
static const struct principal everybody = {.type = {.p = (uint8_t *)"User", .len = sizeof("User") - 1},
                                           .name = {.p = (uint8_t *)"*", .len = 1}};

enum acl_result acl_decide(const struct image *i, const struct acl_question *q)
{
    const enum acl_result result = decide_for_principal(i, q, ACL_NO_MATCH);
    struct acl_question for_everybody = *q;

    if (result == ACL_DENIED)
        return ACL_DENIED;
    for_everybody.who = everybody;
    return decide_for_principal(i, &for_everybody, result);
}

bool acl_exists(const struct image *i, enum acl_resource type, struct slice name)
{
    struct acl_search search;

    search_begin(&search, &i->acl_names, NULL, type, ACL_LITERAL, name);
    return search_next(&search) != NULL;
}

/* ---- any resource of a type ---- */

/* Returns true if one denial for the principal `who` covers all resources that the permission `allowed`
 * covers. */
static bool is_denied_for(const struct image *i, const struct acl_question *q, struct principal who,
                          const struct AccessControlEntryRecord *allowed)
{
    const uint64_t hash = map_hash(SEED, who.name);
    struct acl_question asked = *q;
    struct acl_search search;

    asked.who = who;
    search_begin(&search, &i->acl_rules, &hash, q->type, (enum acl_pattern)allowed->pattern_type,
                 allowed->resource_name);
    for (const struct image_acl *a; (a = search_next(&search));)
        if (a->acl.permission_type != ACL_ALLOW && acl_applies(a, &asked))
            return true;
    return false;
}

/* Returns true if a denial, for the client or for everybody, makes the permission `allowed` worthless. */
static bool is_denied(const struct image *i, const struct acl_question *q,
                      const struct AccessControlEntryRecord *allowed)
{
    return is_denied_for(i, q, q->who, allowed) || is_denied_for(i, q, everybody, allowed);
}

/* Returns true if the principal `who`, which is the client or everybody, has a permission for some resource
 * of the type q->type, and no denial outweighs that permission. */
static bool allows_some_resource(const struct image *i, const struct acl_question *q, struct principal who)
{
    uint8_t head[HASH_BYTES + 1];
    struct acl_question asked = *q;

    asked.who = who;
    put_be64(head, map_hash(SEED, who.name));
    head[HASH_BYTES] = (uint8_t)q->type;
    struct pmap_iter it = pmap_from(&i->acl_rules, slice_of(head, sizeof(head)));

    for (const struct image_acl *a; (a = (const struct image_acl *)pmap_next(&it));) {
        if (memcmp(a->rule_key.p, head, sizeof(head)) != 0)
            break; /* the ACLs of another principal or resource type begin here */
        if (a->acl.permission_type == ACL_ALLOW && acl_applies(a, &asked) && !is_denied(i, q, &a->acl))
            return true;
    }
    return false;
}

bool acl_allows_some(const struct image *i, const struct acl_question *q)
{
    const struct AccessControlEntryRecord all_resources = {.pattern_type = ACL_LITERAL,
                                                           .resource_name = SLICE("*")};

    if (is_denied(i, q, &all_resources)) /* a denial for "*" outweighs every permission */
        return false;
    return allows_some_resource(i, q, q->who) || allows_some_resource(i, q, everybody);
}

/* ---- filters ---- */

static bool text_matches(struct slice wanted, struct slice text)
{
    return !wanted.p || slice_eq(wanted, text);
}

/* Compares an ACL's resource with a filter. A filter with the pattern type MATCH finds all ACLs that apply to
 * the filter's resource, including those for prefixes and for "*". Other filters compare the names as they
 * were written. */
static bool resource_matches(const struct acl_filter *f, const struct AccessControlEntryRecord *a)
{
    if (f->resource_type != RES_ANY && f->resource_type != a->resource_type)
        return false;
    if (f->pattern != ACL_ANY_PATTERN && f->pattern != ACL_MATCH && f->pattern != a->pattern_type)
        return false;
    if (f->pattern != ACL_MATCH || !f->resource.p)
        return text_matches(f->resource, a->resource_name);
    if (a->pattern_type == ACL_PREFIXED)
        return common_prefix_len(a->resource_name, f->resource) == a->resource_name.len;
    return slice_eq(a->resource_name, f->resource) || slice_eq(a->resource_name, SLICE("*"));
}

bool acl_matches(const struct acl_filter *f, const struct AccessControlEntryRecord *a)
{
    if (f->operation != OP_ANY && f->operation != a->operation)
        return false;
    if (f->permission != ACL_ANY_PERMISSION && f->permission != a->permission_type)
        return false;
    return resource_matches(f, a) && text_matches(f->principal, a->principal) &&
           text_matches(f->host, a->host);
}

bool acl_equal(const struct AccessControlEntryRecord *a, const struct AccessControlEntryRecord *b)
{
    if (a->resource_type != b->resource_type || a->pattern_type != b->pattern_type)
        return false;
    if (a->operation != b->operation || a->permission_type != b->permission_type)
        return false;
    return slice_eq(a->resource_name, b->resource_name) && slice_eq(a->principal, b->principal) &&
           slice_eq(a->host, b->host);
}

bool acl_has_duplicate(const struct image *i, const struct AccessControlEntryRecord *r)
{
    const uint64_t hash = map_hash(SEED, principal_split(r->principal).name);
    struct acl_search search;

    search_begin(&search, &i->acl_rules, &hash, (enum acl_resource)r->resource_type,
                 (enum acl_pattern)r->pattern_type, r->resource_name);
    for (const struct image_acl *a; (a = search_next(&search));)
        if (acl_equal(&a->acl, r))
            return true;
    return false;
}
