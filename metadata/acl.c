#include "metadata/acl.h"
#include "base/containers/map.h"
#include "metadata/kinds/kinds.h"
#include "proto/bigend.h"

/* Three maps hold an ACL. The keys of the second and third are suffixes of the first one's:
 *
 *   acl_rules   hash of the principal's name (8 bytes)  type  pattern  resource  id
 *   acl_names                                           type  pattern  resource  id
 *   acls                                                                         id
 *
 * The keys encode a resource's name so that names sort in reverse order: "abc" comes before "ab" and "a". So
 * one walk from "abc" on finds all ACLs that cover the name, and skips others in between: first the literal
 * ones, then the prefixes of the name, and last "*", which has the key of an empty prefix. */
enum { HASH_BYTES = 8, KINDS = 2, ID_BYTES = sizeof(struct uuid), NAME_SOUGHT = 400 };
enum { SEED = 1 }; /* of the hash; a collision of two principals only costs time */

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
    size_t at = colon ? (size_t)(colon - text.p) : 0;

    return colon ? (struct principal){.type = slice_of(text.p, at),
                                      .name = slice_of(colon + 1, text.len - at - 1)}
                 : (struct principal){.type = slice_of(text.p, 0), .name = text};
}

/* ---- keys ---- */

/* Encodes a name with one or two bytes for each of its bytes.
 * No encoded byte is 0xff, which marks the end of the name. */
static size_t encode_name(uint8_t *to, struct slice name)
{
    uint8_t *at = to;

    for (size_t i = 0; i < name.len; i++) {
        if (name.p[i] >= 0xfe)
            *at++ = 0;
        *at++ = name.p[i] >= 0xfe ? (uint8_t)(0xff - name.p[i]) : (uint8_t)(0xfe - name.p[i]);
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
    const bool any = r->pattern_type == ACL_LITERAL && slice_eq(r->resource_name, SLICE("*"));
    struct slice name = any ? SLICE_NULL : r->resource_name;
    size_t folded = encoded_name_len(name), key = HASH_BYTES + KINDS + folded + 1 + ID_BYTES;
    struct image_acl *a =
        heap_alloc(fl->heap, sizeof(*a) + key + r->resource_name.len + r->principal.len + r->host.len);
    uint8_t *start = (uint8_t *)(a + 1), *at = start + HASH_BYTES;

    a->ref.refs = 3;
    a->acl = *r;
    *at++ = (uint8_t)r->resource_type;
    *at++ = any ? ACL_PREFIXED : (uint8_t)r->pattern_type;
    at += encode_name(at, name);
    *at++ = 0xff;
    memcpy(at, r->id.b, ID_BYTES);
    a->id_key = slice_of(at, ID_BYTES);
    a->rule_key = slice_of(start, key);
    a->name_key = slice_of(start + HASH_BYTES, key - HASH_BYTES);
    at += ID_BYTES;
    a->acl.resource_name = copy_text(&at, r->resource_name);
    a->acl.principal = copy_text(&at, r->principal);
    a->acl.host = copy_text(&at, r->host);
    a->who = principal_split(a->acl.principal);
    put_be64(start, map_hash(SEED, a->who.name));
    a->any_host = slice_eq(a->acl.host, SLICE("*"));
    a->host_known = !a->any_host && ip_range_parse(a->acl.host, &a->hosts);
    return a;
}

/* ---- searching ---- */

/* Walks the ACLs that cover a name: in acl_rules those of one hash, or all in acl_names. */
struct acl_search {
    const struct pmap *map;
    bool prefixed; /* the walk has passed the literal ACLs */
    struct slice name;
    struct pmap_iter it;
    uint8_t key[HASH_BYTES + KINDS + 2 * NAME_SOUGHT + 1];
    size_t head, len; /* lengths of the part of `key` before the pattern, and of the whole key */
};

/* Returns the first key of the ACLs whose name is the first `len` bytes of the resource's name. The key has
 * at most NAME_SOUGHT of these bytes. */
static struct slice search_key(struct acl_search *c, size_t len)
{
    c->key[c->head] = c->prefixed ? ACL_PREFIXED : ACL_LITERAL;
    c->len = c->head + 1;
    c->len += encode_name(c->key + c->len, slice_of(c->name.p, min(len, NAME_SOUGHT)));
    if (len <= NAME_SOUGHT)
        c->key[c->len++] = 0xff;
    return slice_of(c->key, c->len);
}

/* Starts the search. With from = ACL_PREFIXED it skips literal ACLs, except "*". */
static void search_begin(struct acl_search *c, const struct pmap *map, const uint64_t *hash,
                         enum acl_resource type, enum acl_pattern from, struct slice name)
{
    c->map = map;
    c->prefixed = from == ACL_PREFIXED;
    c->name = name;
    c->head = 0;
    if (hash) {
        put_be64(c->key, *hash);
        c->head = HASH_BYTES;
    }
    c->key[c->head++] = (uint8_t)type;
    c->it = pmap_from(map, search_key(c, name.len));
}

static size_t common_prefix_len(struct slice a, struct slice b)
{
    size_t n = min(a.len, b.len), i = 0;

    while (i < n && a.p[i] == b.p[i])
        i++;
    return i;
}

static const struct image_acl *search_next(struct acl_search *c)
{
    const struct image_acl *a;

    while ((a = (const struct image_acl *)pmap_next(&c->it))) {
        struct slice key = c->map->kind->key(&a->ref), prefix = a->acl.resource_name;
        size_t same;

        if (memcmp(key.p, c->key, c->head) != 0)
            return NULL;
        if (!c->prefixed) {
            if (key.len >= c->len && memcmp(key.p, c->key, c->len) == 0) {
                if (slice_eq(a->acl.resource_name, c->name))
                    return a;
                continue;
            }
            c->prefixed = true;
            if (slice_cmp(key, search_key(c, c->name.len)) < 0) {
                pmap_skip_to(&c->it, slice_of(c->key, c->len));
                continue;
            }
        }
        if (a->acl.pattern_type == ACL_LITERAL) /* "*" */
            prefix.len = 0;
        same = common_prefix_len(prefix, c->name);
        if (same == prefix.len)
            return a;
        if (same < NAME_SOUGHT)
            pmap_skip_to(&c->it, search_key(c, same));
    }
    return NULL;
}

/* ---- deciding ---- */

static bool operation_covers(const struct AccessControlEntryRecord *a, enum acl_operation op)
{
    if (a->operation == OP_ALL || a->operation == (int)op)
        return true;
    if (a->permission_type != ACL_ALLOW)
        return false;
    if (op == OP_DESCRIBE)
        return a->operation == OP_READ || a->operation == OP_WRITE || a->operation == OP_DELETE ||
               a->operation == OP_ALTER;
    return op == OP_DESCRIBE_CONFIGS && a->operation == OP_ALTER_CONFIGS;
}

static bool principal_eq(struct principal a, struct principal b)
{
    return slice_eq(a.name, b.name) && slice_eq(a.type, b.type);
}

static bool host_matches(const struct image_acl *a, const uint8_t *ip)
{
    if (!ip)
        return a->any_host || (a->host_known && a->acl.permission_type == ACL_ALLOW);
    return a->any_host || (a->host_known && ip_range_has(&a->hosts, ip));
}

static bool acl_applies(const struct image_acl *a, const struct acl_question *q)
{
    return operation_covers(&a->acl, q->operation) && principal_eq(a->who, q->who) && host_matches(a, q->ip);
}

/* Checks the ACLs of one principal. Returns `result` unchanged if none of them applies. */
static enum acl_result decide_for_principal(const struct image *i, const struct acl_question *q,
                                            enum acl_result result)
{
    uint64_t hash = map_hash(SEED, q->who.name);
    const struct image_acl *a;
    struct acl_search c;

    search_begin(&c, &i->acl_rules, &hash, q->type, ACL_LITERAL, q->name);
    while ((a = search_next(&c))) {
        if (!acl_applies(a, q))
            continue;
        if (a->acl.permission_type != ACL_ALLOW)
            return ACL_DENIED;
        result = ACL_ALLOWED;
    }
    return result;
}

static const struct principal everybody = {.type = {.p = (uint8_t *)"User", .len = sizeof("User") - 1},
                                           .name = {.p = (uint8_t *)"*", .len = 1}};

enum acl_result acl_decide(const struct image *i, const struct acl_question *q)
{
    struct acl_question all = *q;
    enum acl_result result = decide_for_principal(i, q, ACL_NO_MATCH);

    all.who = everybody;
    return result == ACL_DENIED ? result : decide_for_principal(i, &all, result);
}

bool acl_exists(const struct image *i, enum acl_resource type, struct slice name)
{
    struct acl_search c;

    search_begin(&c, &i->acl_names, NULL, type, ACL_LITERAL, name);
    return search_next(&c) != NULL;
}

/* ---- any resource of a type ---- */

/* Returns true if a denial covers everything that the permission `allowed` covers. */
static bool is_denied(const struct image *i, const struct acl_question *q, struct principal who,
                      const struct AccessControlEntryRecord *allowed)
{
    uint64_t hash = map_hash(SEED, who.name);
    struct acl_question asked = *q;
    const struct image_acl *a;
    struct acl_search c;

    asked.who = who;
    search_begin(&c, &i->acl_rules, &hash, q->type, (enum acl_pattern)allowed->pattern_type,
                 allowed->resource_name);
    while ((a = search_next(&c)))
        if (a->acl.permission_type != ACL_ALLOW && acl_applies(a, &asked))
            return true;
    return false;
}

static bool allows_some_resource(const struct image *i, const struct acl_question *q, struct principal who)
{
    uint8_t head[HASH_BYTES + 1];
    struct acl_question asked = *q;
    const struct image_acl *a;
    struct pmap_iter it;

    asked.who = who;
    put_be64(head, map_hash(SEED, who.name));
    head[HASH_BYTES] = (uint8_t)q->type;
    it = pmap_from(&i->acl_rules, slice_of(head, sizeof(head)));
    while ((a = (const struct image_acl *)pmap_next(&it)) && memcmp(a->rule_key.p, head, sizeof(head)) == 0)
        if (a->acl.permission_type == ACL_ALLOW && acl_applies(a, &asked) &&
            !is_denied(i, q, q->who, &a->acl) && !is_denied(i, q, everybody, &a->acl))
            return true;
    return false;
}

/* A denial for "*" outweighs everything. */
bool acl_allows_some(const struct image *i, const struct acl_question *q)
{
    const struct AccessControlEntryRecord all = {.pattern_type = ACL_LITERAL, .resource_name = SLICE("*")};

    if (is_denied(i, q, q->who, &all) || is_denied(i, q, everybody, &all))
        return false;
    return allows_some_resource(i, q, q->who) || allows_some_resource(i, q, everybody);
}

/* ---- filters ---- */

static bool text_matches(struct slice wanted, struct slice text)
{
    return !wanted.p || slice_eq(wanted, text);
}

/* A filter with MATCH finds all ACLs that apply to the resource.
 * Other filters compare the names as they were written. */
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
    return resource_matches(f, a) && text_matches(f->principal, a->principal) &&
           text_matches(f->host, a->host) && (f->operation == OP_ANY || f->operation == a->operation) &&
           (f->permission == ACL_ANY_PERMISSION || f->permission == a->permission_type);
}

bool acl_has_duplicate(const struct image *i, const struct AccessControlEntryRecord *r)
{
    uint64_t hash = map_hash(SEED, principal_split(r->principal).name);
    const struct image_acl *a;
    struct acl_search c;

    search_begin(&c, &i->acl_rules, &hash, (enum acl_resource)r->resource_type,
                 (enum acl_pattern)r->pattern_type, r->resource_name);
    while ((a = search_next(&c)))
        if (a->acl.pattern_type == r->pattern_type && slice_eq(a->acl.resource_name, r->resource_name) &&
            slice_eq(a->acl.principal, r->principal) && slice_eq(a->acl.host, r->host) &&
            a->acl.operation == r->operation && a->acl.permission_type == r->permission_type)
            return true;
    return false;
}
