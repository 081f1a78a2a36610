/* `weir profiles`: saves, lists and removes profiles (cli/profile.h). It connects to no cluster. */
#include "base/text/text.h"
#include "base/whole_file.h"
#include "config/rows.h"
#include "tools/cli/commands.h"
#include "tools/cli/profile.h"
#include "tools/cli/screen.h"
#include <sys/stat.h>

/* clang-format off */
const struct flag flags_profiles[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the profiles, with their addresses and files"},
    {"add", 0, FLAG_BOOL, NULL, NULL, NULL, "save a new profile, in a file that only you can read"},
    {"remove", 0, FLAG_BOOL, NULL, NULL, NULL, "remove a profile's file"},
    {"name", 0, FLAG_TEXT, "NAME", NULL, NULL, "the name of the profile"},
    {"bootstrap-server", 'b', FLAG_TEXT, "HOST:PORT,...", NULL, NULL, "with --add: brokers of the cluster; the default is bootstrap.servers of --command-config"},
    {"command-config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "with --add: a file with settings of the client, such as TLS and SASL; the profile gets a copy"},
    FLAG_YES,
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

static void profiles_list(struct tool *t)
{
    static const struct column columns[] = {
        COLUMN("PROFILE", "{name}{mark}"),
        COLUMN("ADDRESS", "{bootstrapServers|-}"),
        COLUMN("PROTOCOL", "{securityProtocol}"),
        COLUMN("FILE", "{file}"),
        {0},
    };
    static const struct layout layout = {
        .columns = columns,
        .empty = "There are no profiles. `weir profiles add NAME -b HOST:PORT -c FILE` saves one.\n"};
    const struct profile_names all = profile_list(t);
    struct rows *r = &t->rows;

    if (t->ended)
        return;
    rows_begin(r, NULL, &layout);
    each_value (name, all) {
        const char *path = arena_printf(&t->arena, "%s/%s" PROFILE_ENDING, profile_directory(t), name);
        const bool is_chosen = strcmp(name, profile_of_environment(t) ?: "") == 0;
        struct properties settings;

        if (!profile_read(t, path, &settings))
            continue;
        row_begin(r, NULL);
        row_str(r, "name", name);
        row_bool(r, "chosen", is_chosen);
        row_label(r, "mark", "%s", is_chosen ? " (chosen)" : "");
        row_str(r, "bootstrapServers", properties_get(&settings, "bootstrap.servers"));
        row_str(r, "securityProtocol", properties_get(&settings, "security.protocol") ?: "PLAINTEXT");
        row_str(r, "file", path);
        row_end(r);
    }
    rows_end(r);
}

/* ---- --add ---- */

static bool check_new_name(struct tool *t, const char *name)
{
    const char *allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const struct profile_names all = profile_list(t);

    if (!*name || *name == '.' || name[strspn(name, allowed)])
        tool_usage(t,
                   "a profile's name has only letters, digits, '.', '_' and '-', and doesn't begin with '.'");
    each_value (taken, all)
        if (strcmp(taken, name) == 0)
            tool_fail(
                t, "the profile %s exists already; edit %s/%s" PROFILE_ENDING ", or remove the profile first",
                name, profile_directory(t), name);
    return !t->ended;
}

static bool check_address(struct tool *t, const char *servers)
{
    struct slice host;
    uint16_t port;

    if (!servers || !*servers)
        tool_usage(t, "a profile needs the cluster's address: --bootstrap-server HOST:PORT");
    for (struct slice rest = SLICE(servers ?: ""), one; !t->ended && slice_cut(&rest, ',', &one);)
        if (!config_parse_host_port(slice_trim(one), &host, &port))
            tool_usage(
                t, "--bootstrap-server takes host:port, or several of them separated by commas, not \"%s\"",
                servers);
    return !t->ended;
}

/* Commands use a profile from any directory, so a relative path in it would seldom be found. */
static void warn_of_relative_paths(struct tool *t, const struct properties *settings)
{
    each (setting, *settings) {
        const bool is_path = strcmp(strrchr(setting->name, '.') ?: "", ".location") == 0;

        if (is_path && !strchr("/$", *setting->value))
            tool_warn(t, "weir: warning: %s=%s is a relative path; make it absolute in the profile's file",
                      setting->name, setting->value);
    }
}

/* Errors show when the file is written. */
static void make_private_directories(struct tool *t, const char *directory)
{
    for (size_t len = 1; len <= strlen(directory); len++)
        if (directory[len] == '/' || directory[len] == 0)
            (void)mkdir(arena_str(&t->arena, slice_of(directory, len)), S_IRWXU);
}

static void profiles_add(struct tool *t, const char *name)
{
    const char *from = flag_text(&t->flags, "command-config");
    struct properties settings = {0};
    struct slice text = SLICE("");

    if (!check_new_name(t, name))
        return;
    if (from && !(tool_read_file(t, from, &text) && tool_read_properties(t, from, &settings)))
        return;

    const char *given = flag_text(&t->flags, "bootstrap-server");
    const char *servers = given ?: properties_get(&settings, "bootstrap.servers");

    if (!check_address(t, servers))
        return;
    if (given) /* The last line of a name counts. The empty line ends a value that a backslash continues. */
        text = SLICE(
            arena_printf(&t->arena, "%.*s%sbootstrap.servers=%s\n", STR(text), from ? "\n\n" : "", given));

    const char *directory = profile_directory(t);
    const char *file = arena_printf(&t->arena, "%s" PROFILE_ENDING, name);

    make_private_directories(t, directory);

    const enum err err = whole_file_replace_private(t->io, directory, file, text);

    if (err) {
        tool_fail(t, "%s/%s can't be written: %s", directory, file, err_text(err));
        return;
    }
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "name", name);
    row_str(&t->rows, "file", arena_printf(&t->arena, "%s/%s", directory, file));
    row_print(&t->rows,
              "Saved the profile {name} in {file}.\n"
              "Use it with --profile {name}, or for all commands with: export WEIR_PROFILE={name}\n");
    row_end(&t->rows);
    warn_of_relative_paths(t, &settings);
}

/* ---- --remove ---- */

static void profiles_remove(struct tool *t, const char *name)
{
    const char *path = profile_find(t, name);

    if (!path ||
        !screen_confirm(t, CONFIRM_REQUIRED, "%s will be removed, with the login that it has.", path))
        return;

    const enum err err = path_remove(t->io, path);

    if (err) {
        tool_fail(t, "%s can't be removed: %s", path, err_text(err));
        return;
    }
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "removed", name);
    row_print(&t->rows, "Removed the profile {removed}.\n");
    row_end(&t->rows);
}

void cmd_profiles(struct tool *t)
{
    const struct flags *f = &t->flags;
    const char *name = flag_text(f, "name");

    if (flag_given(f, "list") + flag_given(f, "add") + flag_given(f, "remove") != 1)
        tool_usage(t, "profiles needs one of list, add and remove");
    else if (flag_given(f, "list"))
        profiles_list(t);
    else if (!name)
        tool_usage(t, "the profile's name is missing, as in `weir profiles add prod -b HOST:PORT`");
    else if (flag_given(f, "add"))
        profiles_add(t, name);
    else
        profiles_remove(t, name);
}
