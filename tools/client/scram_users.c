#include "tools/client/scram_users.h"
#include "base/crypto/crypto.h"
#include "metadata/record.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "tools/cli/settings.h"
#include "tools/client/session.h"
#include <stdlib.h>

enum { SALT_BYTES = 20 };

static const char *const names[] = {[SCRAM_SHA_256] = "SCRAM-SHA-256", [SCRAM_SHA_512] = "SCRAM-SHA-512"};

int8_t scram_users_parse_mechanism(struct tool *t, const char *name)
{
    for (int8_t m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
        if (strcmp(name, names[m]) == 0)
            return m;
    tool_usage(t, "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512, not %s", name);
    return 0;
}

/* Returns the value of `name`, without quotes, from a list such as "iterations=8192,password=SECRET". Returns
 * a null slice if the list lacks that name. */
static struct slice find_list_value(const char *list, const char *name)
{
    size_t len = strlen(name);

    while (list && *list) {
        size_t end = strcspn(list, ",");

        if (end > len && strncmp(list, name, len) == 0 && list[len] == '=') {
            struct slice v = slice_of(list + len + 1, end - len - 1);

            return v.len > 1 && v.p[0] == '"' && v.p[v.len - 1] == '"' ? slice_of(v.p + 1, v.len - 2) : v;
        }
        list += end + (list[end] == ',');
        list += strspn(list, " ");
    }
    return SLICE_NULL;
}

struct salted_password {
    struct slice salt, password;
    int iterations;
};

/* Replaces a reference such as ${env:NAME} in the password. A password that is given in this way may have any
 * character, and no list of processes shows it. */
static bool expand_password(struct tool *t, struct slice *password)
{
    struct property one = {.name = "password", .value = arena_str(&t->arena, *password)};
    struct properties all = {.v = &one, .n = 1};

    if (!tool_expand_settings(t, &all))
        return false;
    *password = SLICE(all.v[0].value);
    return true;
}

/* Reads a credential from a list such as "iterations=8192,password=SECRET". The password is salted and hashed
 * here, so that it is never sent to the cluster. The list may also give the salt, or the salted password
 * itself. Unless `given` is a null slice, it replaces the list's password. Returns false after printing an
 * error. */
static bool password_read(struct tool *t, const char *mechanism, const char *list, struct slice given,
                          struct arena *a, struct salted_password *out)
{
    enum digest d = strcmp(mechanism, names[SCRAM_SHA_512]) == 0 ? DIGEST_SHA512 : DIGEST_SHA256;
    struct slice password = given.p ? given : find_list_value(list, "password");
    const struct slice iterations = find_list_value(list, "iterations");
    const struct slice salt = find_list_value(list, "salt");
    const struct slice salted = find_list_value(list, "saltedpassword");

    if (!given.p && password.p && !expand_password(t, &password))
        return false;
    out->iterations = iterations.p ? atoi((char *)iterations.p) : SCRAM_USERS_ITERATIONS;
    if (salt.p) {
        out->salt = base64_read(a, salt);
    } else {
        out->salt = slice_of(arena_alloc(a, SALT_BYTES), SALT_BYTES);
        io_random(t->io, out->salt.p, SALT_BYTES);
    }
    if (salted.p)
        out->password = base64_read(a, salted);
    else
        out->password = slice_of(arena_alloc(a, DIGEST_MAX), digest_len(d));
    if (out->iterations < SCRAM_USERS_ITERATIONS || !out->salt.p || !out->password.p ||
        (!salted.p && !password.len)) {
        tool_usage(t, "%s needs [password=SECRET], and iterations= must be at least %d", mechanism,
                   SCRAM_USERS_ITERATIONS);
        return false;
    }
    if (!salted.p)
        password_stretch(d, password, out->salt, out->iterations, out->password.p);
    return true;
}

static void credential_make(struct tool *t, const struct property *p, struct slice password,
                            struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion *out)
{
    struct salted_password s;

    out->mechanism = scram_users_parse_mechanism(t, p->name);
    if (t->ended || !password_read(t, p->name, p->value, password, session_arena(t), &s))
        return;
    out->iterations = s.iterations;
    out->salt = s.salt;
    out->salted_password = s.password;
}

/* Turns one value of --add-scram into the metadata record that creates the user. Returns false after printing
 * an error. */
static bool user_parse(struct tool *t, const char *text, struct UserScramCredentialRecord *out)
{
    struct properties p;
    struct salted_password s;
    struct bytes why;
    uint8_t *keys = arena_alloc(&t->arena, 2 * DIGEST_MAX);

    bytes_init(&why, t->heap);
    if (!properties_parse_inline(&t->arena, text, &p, &why) || p.n != 1 ||
        !find_list_value(p.v[0].value, "name").len)
        tool_usage(t, "--add-scram must look like SCRAM-SHA-256=[name=NAME,password=SECRET]");
    bytes_drop(&why);
    if (t->ended)
        return false;
    out->name = find_list_value(p.v[0].value, "name");
    out->mechanism = scram_users_parse_mechanism(t, p.v[0].name);
    if (t->ended || !password_read(t, p.v[0].name, p.v[0].value, SLICE_NULL, &t->arena, &s))
        return false;
    const enum digest d = out->mechanism == SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256;
    scram_keys_make(d, s.password, keys, keys + DIGEST_MAX);
    out->iterations = s.iterations;
    out->salt = s.salt;
    out->stored_key = slice_of(keys, digest_len(d));
    out->server_key = slice_of(keys + DIGEST_MAX, digest_len(d));
    return true;
}

bool scram_users_parse(struct tool *t, const struct flag_value *list, struct initial_users *out)
{
    struct UserScramCredentialRecord *v = arena_array(&t->arena, struct UserScramCredentialRecord, list->n);

    *out = (struct initial_users){.v = v};
    while (out->n < list->n && user_parse(t, list->list[out->n], &v[out->n]))
        out->n++;
    return !t->ended;
}

bool scram_users_change(struct tool *t, const char *user, const struct properties *add,
                        const struct properties *remove, struct slice password)
{
    struct AlterUserScramCredentialsRequest *in = session_request(t, API_AlterUserScramCredentials);
    PROTO_ARRAY_NEW(session_arena(t), AlterUserScramCredentialsRequest_ScramCredentialUpsertion,
                    in->upsertions, add->n);
    PROTO_ARRAY_NEW(session_arena(t), AlterUserScramCredentialsRequest_ScramCredentialDeletion, in->deletions,
                    remove->n);
    for (int i = 0; i < add->n && !t->ended; i++) {
        in->upsertions.v[i].name = SLICE(user);
        credential_make(t, &add->v[i], password, &in->upsertions.v[i]);
    }
    for (int i = 0; i < remove->n && !t->ended; i++) {
        in->deletions.v[i].name = SLICE(user);
        in->deletions.v[i].mechanism = scram_users_parse_mechanism(t, remove->v[i].name);
    }
    if (t->ended)
        return false;
    const struct AlterUserScramCredentialsResponse *out =
        session_send(t, session_controller_route(t), API_AlterUserScramCredentials, in);
    if (!out)
        return false;
    each (result, out->results)
        if (result->error_code && !t->ended)
            tool_fail(t, "nothing was changed: %s",
                      tool_error_text(t, result->error_code, result->error_message));
    return !t->ended;
}

void scram_users_alter(struct tool *t, const char *user, const struct properties *add,
                       const struct properties *remove)
{
    if (!session_begin(t) || !scram_users_change(t, user, add, remove, SLICE_NULL))
        return;
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "entityType", "users");
    row_str(&t->rows, "entityName", user);
    row_int(&t->rows, "changed", add->n + remove->n);
    row_print(&t->rows, "Completed updating config for user {entityName}.\n");
    row_end(&t->rows);
}

const char *scram_users_mechanism(
    const struct DescribeUserScramCredentialsResponse_CredentialInfo *credential)
{
    return names[credential->mechanism == SCRAM_SHA_512 ? SCRAM_SHA_512 : SCRAM_SHA_256];
}

void scram_users_add_fields(struct rows *r, const scram_user *user, bool prints)
{
    row_text(r, "user", user->user);
    if (prints)
        row_print(r, "SCRAM credential configs for user-principal '{user}' are ");
    rows_begin(r, "credentials", NULL);
    each (credential, user->credential_infos) {
        row_begin(r, NULL);
        row_str(r, "mechanism", scram_users_mechanism(credential));
        row_int(r, "iterations", credential->iterations);
        row_label(r, "comma", "%s", credential == user->credential_infos.v ? "" : ", ");
        if (prints)
            row_print(r, "{comma}{mechanism}=iterations={iterations}");
        row_end(r);
    }
    rows_end(r);
}

const struct DescribeUserScramCredentialsResponse *scram_users_read(struct tool *t, const char *user)
{
    struct DescribeUserScramCredentialsRequest *in = session_request(t, API_DescribeUserScramCredentials);

    PROTO_ARRAY_NEW(&t->arena, DescribeUserScramCredentialsRequest_UserName, in->users, user != NULL);
    if (user)
        in->users.v[0].name = SLICE(user);
    const struct DescribeUserScramCredentialsResponse *out =
        session_send(t, client_any(), API_DescribeUserScramCredentials, in);
    if (out && out->error_code)
        tool_fail(t, "the SCRAM credentials can't be read: %s",
                  tool_error_text(t, out->error_code, out->error_message));
    return t->ended ? NULL : out;
}

void scram_users_describe(struct tool *t, const char *user)
{
    const struct DescribeUserScramCredentialsResponse *out = scram_users_read(t, user);

    if (!out)
        return;
    rows_begin(&t->rows, NULL, NULL);
    each (result, out->results) {
        if (result->credential_infos.n == 0)
            continue;
        row_begin(&t->rows, NULL);
        scram_users_add_fields(&t->rows, result, true);
        row_print(&t->rows, "\n");
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}
