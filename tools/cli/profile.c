#include "tools/cli/profile.h"
#include "base/text/text.h"
#include "tools/cli/settings.h"
#include <sys/stat.h>

/* Returns NULL if the variable is unset or empty. */
static const char *find_variable(const struct tool *t, const char *name)
{
    const char *value = t->world->env ? t->world->env(t->world->arg, name) : NULL;

    return value && *value ? value : NULL;
}

const char *profile_of_environment(const struct tool *t)
{
    return find_variable(t, "WEIR_PROFILE");
}

/* ---- the files ---- */

const char *profile_directory(struct tool *t)
{
    const char *config = find_variable(t, "XDG_CONFIG_HOME"), *home = find_variable(t, "HOME");

    if (config)
        return arena_printf(&t->arena, "%s/weir/profiles", config);
    if (home)
        return arena_printf(&t->arena, "%s/.config/weir/profiles", home);
    tool_fail(t, "the profiles can't be found, because neither HOME nor XDG_CONFIG_HOME is set");
    return NULL;
}

struct listing {
    struct arena *arena;
    struct profile_names names;
};

static void add_if_profile(void *arg, const char *file, bool is_dir)
{
    struct listing *listing = arg;
    const char *ending = strrchr(file, '.');

    if (!is_dir && *file != '.' && ending && strcmp(ending, PROFILE_ENDING) == 0)
        *vector_add(listing->arena, &listing->names) =
            arena_str(listing->arena, slice_of(file, (size_t)(ending - file)));
}

struct profile_names profile_list(struct tool *t)
{
    const char *directory = profile_directory(t);
    struct listing listing = {.arena = &t->arena};
    const enum err err = directory ? dir_list(t->io, directory, add_if_profile, &listing) : E_OK;

    if (err && err != E_NOENT)
        tool_fail(t, "%s can't be read: %s", directory, err_text(err));
    return listing.names;
}

const char *profile_find(struct tool *t, const char *name)
{
    const struct profile_names all = profile_list(t);

    if (t->ended)
        return NULL;
    each_value (one, all)
        if (strcmp(one, name) == 0)
            return arena_printf(&t->arena, "%s/%s" PROFILE_ENDING, profile_directory(t), name);

    const char *near = closest_spelling(name, all.v, all.n);
    const bool is_from_variable = strcmp(name, profile_of_environment(t) ?: "") == 0;
    const char *source = is_from_variable ? ", which WEIR_PROFILE names" : "";

    if (near)
        tool_usage(t, "there is no profile \"%s\"%s; did you mean %s?", name, source, near);
    else
        tool_usage(
            t, "there is no profile \"%s\"%s; `weir profiles` lists them, and `weir profiles add` saves one",
            name, source);
    return NULL;
}

bool profile_read(struct tool *t, const char *path, struct properties *out)
{
    struct stat st;

    if (!tool_read_properties(t, path, out))
        return false;

    /* An address alone is no secret. */
    const mode_t unsafe = S_IWGRP | S_IWOTH | (out->n > 1 ? S_IRGRP | S_IROTH : 0);

    if (stat(path, &st) == 0 && (st.st_mode & unsafe))
        tool_warn(t, "weir: warning: other users may read or change this profile; run `chmod 600 %s`", path);
    return true;
}

/* ---- choosing the cluster ---- */

/* --producer.config and --consumer.config count as --command-config, which replaced them. */
static bool takes_default_settings(const struct flags *f)
{
    return flag_is_defined(f, "command-config") && !flag_given(f, "command-config") &&
           !flag_is_present(f, "producer.config") && !flag_is_present(f, "consumer.config");
}

/* Returns true for a command line such as `--producer-props bootstrap.servers=HOST:PORT`. */
static bool has_address_as_setting(struct tool *t)
{
    static const char *const flags[] = {"command-property", "producer-property", "consumer-property",
                                        "producer-props", NULL};
    struct property setting;

    for (const char *const *flag = flags; *flag; flag++) {
        const struct flag_value *list =
            flag_is_present(&t->flags, *flag) ? flag_list(&t->flags, *flag) : NULL;

        for (int i = 0; list && i < list->n; i++)
            if (property_split(&t->arena, list->list[i], &setting) && is_brokers_setting(setting.name))
                return true;
    }
    return false;
}

/* A profile that the user has asked for counts like the flags that it replaces. One from the environment only
 * gives their defaults. Commands tell the two apart if they can also work without a cluster. */
static void set_from_profile(struct flags *f, const char *flag, const char *value)
{
    if (flag_given(f, "profile"))
        (void)flag_set(f, flag, value, NULL);
    else
        flag_set_default(f, flag, value);
}

/* A user may have forgotten WEIR_PROFILE, so the login for the profile's registry goes to no other registry.
 * Returns false after printing an error. */
static bool check_registry(struct tool *t, const char *name, const struct properties *settings)
{
    const char *own = properties_get(settings, "schema.registry.url");

    if (!own || flag_given(&t->flags, "profile") || !flag_is_present(&t->flags, "schema-registry") ||
        strcmp(own, flag_text(&t->flags, "schema-registry")) == 0)
        return true;
    each (setting, *settings)
        if (!t->ended && (strstr(setting->name, "basic.auth.") || strstr(setting->name, "bearer.auth.")))
            tool_usage(t,
                       "WEIR_PROFILE has a login for another registry than that of --schema-registry; unset "
                       "the variable, or add --profile %s to send that login",
                       name);
    return !t->ended;
}

static bool use_profile(struct tool *t, const char *name)
{
    const char *path = profile_find(t, name);
    struct properties settings;

    if (!path || !profile_read(t, path, &settings))
        return false;

    const struct slice servers = slice_trim(SLICE(properties_get(&settings, "bootstrap.servers") ?: ""));
    struct property one = {.name = "bootstrap.servers", .value = arena_str(&t->arena, servers)};
    struct properties address = {.v = &one, .n = 1};

    if (servers.len == 0)
        tool_usage(t, "the profile %s has no address; add bootstrap.servers=HOST:PORT to %s", name, path);
    if (t->ended || !tool_expand_settings(t, &address))
        return false;
    if (takes_default_settings(&t->flags) && !check_registry(t, name, &settings))
        return false;
    if (!flag_is_present(&t->flags, "bootstrap-controller"))
        set_from_profile(&t->flags, "bootstrap-server", address.v[0].value);
    if (takes_default_settings(&t->flags))
        set_from_profile(&t->flags, "command-config", path);
    t->profile = name;
    return true;
}

bool profile_choose_cluster(struct tool *t, bool has_address)
{
    struct flags *f = &t->flags;
    const char *servers = find_variable(t, "WEIR_BOOTSTRAP_SERVERS");
    const char *settings = find_variable(t, "WEIR_COMMAND_CONFIG");

    if (!flag_is_defined(f, "profile"))
        return true;
    has_address |= flag_given(f, "bootstrap-server") || has_address_as_setting(t);
    if (flag_given(f, "profile")) {
        if (flag_list(f, "profile")->times > 1)
            tool_usage(t, "give --profile only once: a command works with one cluster");
        else if (has_address)
            tool_usage(
                t, "give either --profile or --bootstrap-server, not both: a profile has its own address");
        return !t->ended && use_profile(t, flag_text(f, "profile"));
    }
    has_address |= flag_is_present(f, "bootstrap-controller");
    if (profile_of_environment(t) && !has_address) {
        /* Kafka's scripts don't use WEIR_PROFILE, but whoever has set it may believe that they do. */
        if (servers || settings)
            tool_usage(t,
                       "both WEIR_PROFILE and %s are set, and may mean different clusters; unset one of them",
                       servers ? "WEIR_BOOTSTRAP_SERVERS" : "WEIR_COMMAND_CONFIG");
        return !t->ended && (t->as_script || use_profile(t, profile_of_environment(t)));
    }
    if (servers)
        flag_set_default(f, "bootstrap-server", servers);
    if (settings && takes_default_settings(f))
        flag_set_default(f, "command-config", settings);
    return true;
}
