/* `weir users track FILE`: lets a program that creates users and ACLs, such as the Helm chart, remove them later.
 *
 * Neither a user nor an ACL says who has made it. So the cluster-wide setting declared.access has a fingerprint
 * of each user and each ALLOW that FILE has ever declared, and that still exists. With --prune, the command
 * removes whatever has such a fingerprint, but is no longer in FILE. A DENY never gets a fingerprint, because
 * its removal would grant a right.
 *
 * A fingerprint goes only after its user or ACL has gone. So the same command continues after an interruption. */
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "metadata/acl.h"
#include "tools/admin/cmd_acls.h"
#include "tools/cli/commands.h"
#include "tools/client/scram_users.h"
#include "tools/client/settings.h"

#define SETTING_DECLARED_ACCESS "declared.access"

/* clang-format off */
const struct flag flags_users_track[] = {
    {"prune", 0, FLAG_BOOL, NULL, NULL, NULL, "remove the users and ACLs that an earlier FILE has declared and this one doesn't, but never a DENY"},
    {"allow-empty", 0, FLAG_BOOL, NULL, NULL, NULL, "let --prune accept a FILE without users, and so remove all users and ACLs that were declared"},
    FLAG_DRY_RUN,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* A fingerprint is the first 48 bits of a SHA-256, in base64, and the setting has them one after the other. That
 * leaves room for 4,095. With as many, and 10,000 other ACLs, a mix-up has a chance of one in seven million. */
enum { HASH_BYTES = 6, FINGERPRINT_CHARS = 8, FINGERPRINTS_MAX = INT16_MAX / FINGERPRINT_CHARS };

struct tracking {
    struct tool *t;
    bool prunes;
    struct slice stored; /* the fingerprints in the cluster's setting */
    /* The setting's next value: first the fingerprints of the file, then those that are left over. */
    struct bytes kept;
    struct bytes scratch;
};

/* ---- fingerprints ---- */

/* The result is valid until the next fingerprint is made. */
static struct slice fingerprint_of(struct tracking *k, const char *text)
{
    uint8_t hash[DIGEST_MAX];

    digest_make(DIGEST_SHA256, SLICE(text), hash);
    k->scratch.len = 0;
    base64_add(&k->scratch, slice_of(hash, HASH_BYTES));
    return bytes_slice(&k->scratch);
}

/* Clusters store the fingerprints, so the texts in this function and in the next one must never change. */
static struct slice fingerprint_of_user(struct tracking *k, struct slice name)
{
    return fingerprint_of(k, arena_printf(&k->t->arena, "user %.*s", STR(name)));
}

static struct slice fingerprint_of_acl(struct tracking *k, const acl_entry *a)
{
    return fingerprint_of(k, arena_printf(&k->t->arena, "acl %d %d %d %zu:%.*s %zu:%.*s %.*s",
                                          a->resource_type, a->pattern_type, a->operation,
                                          a->resource_name.len, STR(a->resource_name), a->principal.len,
                                          STR(a->principal), STR(a->host)));
}

static bool has_fingerprint(struct slice all, struct slice fingerprint)
{
    for (size_t at = 0; at + FINGERPRINT_CHARS <= all.len; at += FINGERPRINT_CHARS)
        if (memcmp(all.p + at, fingerprint.p, FINGERPRINT_CHARS) == 0)
            return true;
    return false;
}

static void keep(struct tracking *k, struct slice fingerprint)
{
    if (!has_fingerprint(bytes_slice(&k->kept), fingerprint))
        bytes_add(&k->kept, fingerprint.p, fingerprint.len);
}

/* ---- the file ---- */

static bool read_acl_line(struct tracking *k, struct slice user, struct slice line)
{
    struct arena *a = &k->t->arena;
    VECTOR(const char *) words = {0};
    acl_entries acls = {0};

    *vector_add(a, &words) = "--add";
    *vector_add(a, &words) = arena_printf(a, "--allow-principal=User:%.*s", STR(user));
    for (struct slice word; slice_cut(&line, ' ', &word);)
        if (word.len > 0)
            *vector_add(a, &words) = arena_str(a, word);
    if (!acls_parse_additions(k->t, words.n, (char **)words.v, &acls))
        return false;
    each (acl, acls)
        if (acl->permission_type == ACL_ALLOW)
            keep(k, fingerprint_of_acl(k, acl));
    return true;
}

static bool read_file(struct tracking *k, const char *path)
{
    struct slice text, line, user = SLICE_NULL;

    if (!tool_read_file(k->t, path, &text))
        return false;
    for (int number = 1; slice_cut(&text, '\n', &line); number++) {
        const struct slice trimmed = slice_trim(line);

        if (trimmed.len == 0)
            continue;
        const bool is_indented = trimmed.p != line.p;

        if (!is_indented && slice_starts_with(trimmed, "--")) {
            tool_usage(k->t, "nothing was changed, because line %d of %s has flags, but isn't indented",
                       number, path);
            return false;
        }
        if (!is_indented) {
            user = trimmed;
            keep(k, fingerprint_of_user(k, user));
        } else if (!user.p || !read_acl_line(k, user, trimmed)) {
            tool_usage(k->t, "nothing was changed, because line %d of %s is no ACL of a user", number, path);
            return false;
        }
    }
    return true;
}

/* An empty file is also what a pipe delivers if the program before it has failed. */
static bool check_file_has_users(struct tracking *k, const char *path)
{
    if (k->kept.len > 0 || !k->prunes || flag_given(&k->t->flags, "allow-empty"))
        return true;
    tool_usage(k->t,
               "nothing was changed, because %s declares no user. To remove all users and ACLs that were "
               "declared, add --allow-empty",
               path);
    return false;
}

/* ---- what the file no longer declares ---- */

/* If only an earlier file has declared the user or ACL that `what` describes, says so. Returns true if that
 * user or ACL must be removed now. */
static bool judge(struct tracking *k, struct slice fingerprint, const char *what)
{
    struct rows *rows = &k->t->rows;

    if (!has_fingerprint(k->stored, fingerprint) || has_fingerprint(bytes_slice(&k->kept), fingerprint))
        return false;

    const bool removes = k->prunes && !flag_given(&k->t->flags, "dry-run");

    row_begin(rows, NULL);
    row_str(rows, "undeclared", what);
    row_bool(rows, "removed", removes);
    row_print(rows, removes ? "Removing {undeclared}.\n" : "No longer declared: {undeclared}.\n");
    row_end(rows);
    if (!removes)
        keep(k, fingerprint);
    return removes;
}

static bool prune_acls(struct tracking *k)
{
    acl_entries all = {0};

    if (!acls_read_all(k->t, &all))
        return false;
    each (a, all) {
        if (a->permission_type != ACL_ALLOW)
            continue;
        const char *what = arena_printf(
            &k->t->arena, "the ACL that allows %.*s to %s the %s %s %.*s, from the host %.*s",
            STR(a->principal), acl_operation_name(a->operation) ?: "UNKNOWN",
            acl_pattern_name(a->pattern_type) ?: "UNKNOWN", acl_resource_name(a->resource_type) ?: "UNKNOWN",
            STR(a->resource_name), STR(a->host));

        if (judge(k, fingerprint_of_acl(k, a), what) && !acls_remove_one(k->t, a))
            return false;
    }
    return true;
}

static bool prune_users(struct tracking *k)
{
    const struct DescribeUserScramCredentialsResponse *all = scram_users_read(k->t, NULL);

    if (!all)
        return false;
    each (user, all->results) {
        const char *name = arena_str(&k->t->arena, user->user);

        if (!judge(k, fingerprint_of_user(k, user->user), arena_printf(&k->t->arena, "the user %s", name)))
            continue;
        /* Any password that is left would let the user log in. A request may remove only one. */
        each (credential, user->credential_infos) {
            const struct properties one = {.v = &(struct property){.name = scram_users_mechanism(credential)},
                                           .n = 1};

            if (!scram_users_change(k->t, name, &(struct properties){0}, &one, SLICE_NULL))
                return false;
        }
    }
    return true;
}

/* Without --prune a failure is only a warning, so that it doesn't hold up a program that removes nothing. */
static void store_fingerprints(struct tracking *k)
{
    const struct setting_change c = {SETTING_BROKER, SLICE(""), SLICE(SETTING_DECLARED_ACCESS),
                                     k->kept.len > 0 ? bytes_slice(&k->kept) : SLICE_NULL};
    const char *why = NULL;

    if (k->kept.len / FINGERPRINT_CHARS > FINGERPRINTS_MAX)
        why = arena_printf(&k->t->arena, "there is room for only %d users and ACLs", FINGERPRINTS_MAX);
    else if (!slice_eq(c.value, k->stored))
        why = settings_try_change(k->t, &c, 1, false);
    if (why && k->prunes)
        tool_fail(k->t, "the declared users can't be noted: %s", why);
    else if (why)
        tool_warn(k->t, "The declared users can't be noted, so --prune won't know the new ones: %s", why);
}

static void track(struct tracking *k, const char *path)
{
    struct tool *t = k->t;

    if (!read_file(k, path) || !check_file_has_users(k, path) || !session_begin(t))
        return;
    if (!setting_read(t, SETTING_BROKER, SLICE(""), SETTING_DECLARED_ACCESS, &k->stored))
        return;
    rows_begin(&t->rows, NULL, NULL);

    const bool is_pruned = prune_acls(k) && prune_users(k);

    rows_end(&t->rows);
    if (is_pruned && !flag_given(&t->flags, "dry-run"))
        store_fingerprints(k);
}

void cmd_users_track(struct tool *t)
{
    struct tracking k = {.t = t, .prunes = flag_given(&t->flags, "prune")};
    const char *path = tool_first_argument(t);

    if (!*path) {
        tool_usage(t, "track needs the file that declares the users; `weir users track --help` describes it");
        return;
    }
    bytes_init(&k.kept, t->heap);
    bytes_init(&k.scratch, t->heap);
    track(&k, path);
    bytes_drop(&k.kept);
    bytes_drop(&k.scratch);
}
