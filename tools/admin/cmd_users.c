/* `weir users`: the users who log in with SCRAM. For a cluster, such a user is only a name that has a password
 * for at least one mechanism. `weir configs` changes the same passwords, with Kafka's syntax. */
#include "base/text/text.h"
#include "config/providers.h"
#include "net/client/client_security.h"
#include "net/sasl/sasl.h"
#include "tools/admin/cmd_acls.h"
#include "tools/admin/cmd_configs.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/scram_users.h"
#include "tools/client/session.h"
#include <stdlib.h>

#define DEFAULT_MECHANISM "SCRAM-SHA-512"

/* clang-format off */
const struct flag flags_users[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the users who have a password"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show a user's mechanisms, ACLs and quotas"},
    {"create", 0, FLAG_BOOL, NULL, NULL, NULL, "create a user; at a terminal, weir asks for the password"},
    {"set-password", 0, FLAG_BOOL, NULL, NULL, NULL, "give a user a new password"},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete a user's password; the user's ACLs and quotas stay"},
    {"user", 0, FLAG_TEXT, "NAME", NULL, NULL, "the name of the user, without User:"},
    {"password-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "read the password from this file, or from a pipe such as /dev/stdin"},
    {"password", 0, FLAG_TEXT, "SECRET", NULL, NULL, "the password itself, which other users of this machine can then see in the list of processes"},
    {"mechanism", 0, FLAG_TEXT, "NAME", NULL, NULL, "SCRAM-SHA-256 or SCRAM-SHA-512; the default is all that the user has, or " DEFAULT_MECHANISM " for a new user"},
    {"iterations", 0, FLAG_NUMBER, "N", NULL, NULL, "how often the password is hashed; the default is as before, or 4096 for a new user"},
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { PASSWORD_BYTES_MAX = 4096 };

/* ---- --list and --describe ---- */

static const char *mechanisms_text(struct tool *t, const scram_user *user)
{
    const char *text = "";

    each (credential, user->credential_infos)
        text = arena_printf(&t->arena, "%s%s%s", text, *text ? ", " : "", scram_users_mechanism(credential));
    return text;
}

static int compare_names(const void *a, const void *b)
{
    return slice_cmp(((const scram_user *)a)->user, ((const scram_user *)b)->user);
}

static void users_list(struct tool *t)
{
    static const struct column columns[] = {
        COLUMN("USER", "{user}"), COLUMN("MECHANISMS", "{mechanisms}"), {0}};
    const struct layout layout = {
        .line = "{user}\n",
        .columns = columns,
        .empty =
            screen_is_terminal(t) ? "No user has a password. `weir users create NAME` creates one.\n" : NULL};
    const struct DescribeUserScramCredentialsResponse *out = scram_users_read(t, NULL);

    if (!out)
        return;
    if (out->results.n > 0)
        qsort(out->results.v, (size_t)out->results.n, sizeof(scram_user), compare_names);
    rows_begin(&t->rows, NULL, &layout);
    each (user, out->results) {
        row_begin(&t->rows, NULL);
        scram_users_add_fields(&t->rows, user, false);
        row_label(&t->rows, "mechanisms", "%s", mechanisms_text(t, user));
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}

/* A user without a password may have ACLs and quotas all the same, and log in with a certificate or a token. */
static void users_describe(struct tool *t, const scram_user *user, const char *name)
{
    struct rows *r = &t->rows;
    int n_found = user->credential_infos.n;

    row_begin(r, NULL);
    scram_users_add_fields(r, user, false);
    if (n_found > 0)
        rows_printf(r, "The user %s has a password for %s.\n", name, mechanisms_text(t, user));
    else
        rows_printf(r, "The user %s has no password for SCRAM.\n", name);
    rows_printf(r, "\n");

    const int n_acls = acls_print_of_principal(t, arena_printf(&t->arena, "User:%s", name));

    if (n_acls == 0)
        rows_printf(
            r, "A super user needs no ACLs: whoever is in the brokers' super.users may do everything.\n");
    n_found += n_acls;
    rows_printf(r, "\n");
    n_found += quotas_print_of_user(t, name);
    row_end(r);
    if (n_found == 0)
        tool_fail(t, "there is no user %s; `weir users` lists the users", name);
}

/* ---- changes ---- */

/* Returns the password without its line end, or a null slice after printing an error. */
static struct slice ask_for_password(struct tool *t, const char *name)
{
    char *first = arena_alloc(&t->arena, PASSWORD_BYTES_MAX),
         *second = arena_alloc(&t->arena, PASSWORD_BYTES_MAX);

    if (!t->world->read_password(arena_printf(&t->arena, "New password of %s: ", name), first,
                                 PASSWORD_BYTES_MAX))
        tool_usage(t, "weir can't ask for the password here; give --password-file FILE, where FILE may be "
                      "/dev/stdin");
    else if (!t->world->read_password("The same again: ", second, PASSWORD_BYTES_MAX) ||
             strcmp(first, second) != 0)
        tool_fail(t, "nothing was changed, because the two passwords differ");
    return t->ended ? SLICE_NULL : config_without_line_end(SLICE(first));
}

/* Returns false after printing an error. */
static bool read_password(struct tool *t, const char *name, struct slice *out)
{
    const char *file = flag_text(&t->flags, "password-file");

    if (flag_given(&t->flags, "password"))
        *out = SLICE(flag_text(&t->flags, "password"));
    else if (!file)
        *out = ask_for_password(t, name);
    else if (tool_read_file(t, file, out))
        *out = config_without_line_end(*out);
    if (!t->ended && out->len == 0)
        tool_usage(t, "nothing was changed, because the password is empty");
    else if (!t->ended && memchr(out->p, '\n', out->len))
        tool_usage(t, "nothing was changed, because the password has several lines");
    return !t->ended;
}

/* Returns the mechanisms to change, as the settings that `weir configs` would take for them. Without
 * --mechanism these are all that the user has, so that an old password doesn't stay valid for another one. */
static struct properties choose_mechanisms(struct tool *t, const scram_user *user)
{
    const char *chosen = flag_text(&t->flags, "mechanism");
    const char *iterations = flag_text(&t->flags, "iterations");
    struct properties all = {0};

    each (credential, user->credential_infos)
        if (!chosen || strcmp(chosen, scram_users_mechanism(credential)) == 0)
            *vector_add(&t->arena, &all) =
                (struct property){.name = scram_users_mechanism(credential),
                                  .value = arena_printf(&t->arena, "iterations=%d", credential->iterations)};
    if (all.n == 0)
        *vector_add(&t->arena, &all) = (struct property){.name = chosen ?: DEFAULT_MECHANISM, .value = ""};
    each (mechanism, all)
        if (iterations)
            mechanism->value = arena_printf(&t->arena, "iterations=%s", iterations);
    return all;
}

/* Sets the password, or deletes it if `password` is a null slice, and prints the template `done`. */
static bool change_password(struct tool *t, const scram_user *user, const char *name, struct slice password,
                            const char *done)
{
    const struct properties mechanisms = choose_mechanisms(t, user), none = {0};
    const char *changed = "";

    /* A cluster takes only one change of a user in each request. */
    each (mechanism, mechanisms) {
        const struct properties one = {.v = mechanism, .n = 1};

        if (!scram_users_change(t, name, password.p ? &one : &none, password.p ? &none : &one, password)) {
            if (*changed)
                tool_warn(t, "But the change for %s was made before that.", changed);
            return false;
        }
        changed = arena_printf(&t->arena, "%s%s%s", changed, *changed ? ", " : "", mechanism->name);
    }
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "user", name);
    row_int(&t->rows, "changed", mechanisms.n);
    row_label(&t->rows, "mechanisms", "%s", changed);
    row_print(&t->rows, done);
    row_end(&t->rows);
    return true;
}

static void users_set_password(struct tool *t, const scram_user *user, const char *name)
{
    const char *chosen = flag_text(&t->flags, "mechanism");
    struct slice password;

    if (!read_password(t, name, &password))
        return;
    if (!change_password(t, user, name, password,
                         user->credential_infos.n > 0
                             ? "Changed the password of {user} for {mechanisms}.\n"
                             : "Created the user {user}, who logs in with {mechanisms}.\n"
                               "`weir acls add` says what the user may do.\n"))
        return;
    each (credential, user->credential_infos)
        if (chosen && strcmp(chosen, scram_users_mechanism(credential)) != 0)
            tool_warn(t, "The password for %s stays as it was.", scram_users_mechanism(credential));
}

static void users_delete(struct tool *t, const scram_user *user, const char *name)
{
    const struct sasl_login *login = t->options.security ? client_security_login(t->options.security) : NULL;
    const bool is_own = login && login->user && strcmp(login->user, name) == 0;

    if (screen_confirm(t, CONFIRM_REQUIRED, "The user %s will no longer be able to log in with %s.%s", name,
                       flag_text(&t->flags, "mechanism") ?: mechanisms_text(t, user),
                       is_own ? " You are logged in as that user." : ""))
        (void)change_password(
            t, user, name, SLICE_NULL,
            "Deleted the password of {user} for {mechanisms}.\n"
            "Open connections go on, and the user's ACLs stay, until you run `weir acls remove "
            "{user}`.\n");
}

/* ---- arguments ---- */

static bool check_arguments(struct tool *t, const char *name)
{
#define GIVEN(flag) flag_given(&t->flags, flag)
    const bool sets_password = GIVEN("create") || GIVEN("set-password");
    const int64_t iterations = flag_number(&t->flags, "iterations");

    if (GIVEN("list") + GIVEN("describe") + GIVEN("create") + GIVEN("set-password") + GIVEN("delete") != 1)
        tool_usage(t, "users needs one of list, describe, create, set-password and delete");
    else if (GIVEN("list") == (name && *name))
        tool_usage(t, "each action but list needs the name of a user, as in `weir users describe alice`");
    else if (GIVEN("create") && name && slice_starts_with(SLICE(name), "User:"))
        tool_usage(t, "only ACLs write User: before a name; did you mean %s?", name + strlen("User:"));
    else if (!sets_password && (GIVEN("password") || GIVEN("password-file") || GIVEN("iterations")))
        tool_usage(t, "--password, --password-file and --iterations are only for create and set-password");
    else if (GIVEN("password") && GIVEN("password-file"))
        tool_usage(t, "give either --password or --password-file, not both");
    else if (GIVEN("iterations") &&
             (iterations < SCRAM_USERS_ITERATIONS || iterations > SCRAM_ITERATIONS_MAX))
        tool_usage(t, "--iterations must be from %d to %d", SCRAM_USERS_ITERATIONS, SCRAM_ITERATIONS_MAX);
    else if (GIVEN("mechanism"))
        (void)scram_users_parse_mechanism(t, flag_text(&t->flags, "mechanism"));
    return !t->ended;
#undef GIVEN
}

void cmd_users(struct tool *t)
{
    const char *name = flag_text(&t->flags, "user");

    if (!check_arguments(t, name) || !session_begin(t))
        return;
    if (flag_given(&t->flags, "list")) {
        users_list(t);
        return;
    }

    const struct DescribeUserScramCredentialsResponse *out = scram_users_read(t, name);

    if (!out)
        return;

    const scram_user *user = out->results.n > 0 ? &out->results.v[0] : &(scram_user){.user = SLICE(name)};
    const bool exists = user->credential_infos.n > 0, creates = flag_given(&t->flags, "create");

    if (flag_given(&t->flags, "describe"))
        users_describe(t, user, name);
    else if (creates && exists)
        tool_fail(t, "the user %s exists already; `weir users set-password %s` changes the password", name,
                  name);
    else if (!creates && !exists)
        tool_fail(t, "there is no user %s; `weir users` lists the users, and `weir users create` adds one",
                  name);
    else if (flag_given(&t->flags, "delete"))
        users_delete(t, user, name);
    else
        users_set_password(t, user, name);
}
