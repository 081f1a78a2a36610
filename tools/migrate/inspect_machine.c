/* The part of inspect.h that looks at this machine: a node's settings file, its directories and its JVM. */
#include "base/text/text.h"
#include "broker/server/server.h"
#include "log/dir/old_format.h"
#include "tools/cli/settings.h"
#include "tools/migrate/inspect.h"
#include "tools/node/local_nodes.h"
#include "tools/node/storage.h"
#include <sys/stat.h>
#include <unistd.h>

/* The warnings of config_load() are dropped, because obstacles_of_file() reports the same, each with its
 * level. */
static void ignore_warning(void *arg, const char *line)
{
    (void)arg;
    (void)line;
}

/* Loads the settings as a node would, and adds each error as a blocker. Returns NULL if weir wouldn't start
 * with these settings. */
static struct config *inspect_settings(struct tool *t, const char *path, struct obstacles *o)
{
    struct config_world world = tool_config_world(t);
    struct config *c = NULL;
    struct bytes why;

    world.warn = ignore_warning;
    bytes_init(&why, t->heap);
    if (config_load(t->heap, &(struct config_load){.world = &world, .path = path}, &why, &c))
        obstacle_add(o, OBSTACLE_UNCHECKED, NO_SUBJECT,
                     "Run the check again when the settings are corrected.",
                     "The directories, keys and logins weren't looked at");
    for (struct slice rest = bytes_slice(&why), line; slice_cut(&rest, '\n', &line);)
        if (line.len)
            obstacle_add(
                o, OBSTACLE_BLOCKER, NO_SUBJECT,
                "weir doesn't start with that. Change the file, and try the change with Kafka first.", "%.*s",
                STR(line));
    bytes_drop(&why);
    return c;
}

static void on_old_format(void *obstacles, const char *partition, int format)
{
    struct obstacles *o = obstacles;

    obstacle_add(o, OBSTACLE_BLOCKER, (struct subject){"partition", arena_str(o->arena, SLICE(partition))},
                 OLD_FORMAT_ADVICE ".", "There are messages in the old format %d", format);
}

/* Looks for messages in formats that weir can't read, and checks that this command runs as Kafka's user. */
static void inspect_directory(struct tool *t, const char *path, struct obstacles *o)
{
    const struct subject subject = {"path", arena_str(o->arena, SLICE(path))};
    const enum err err = log_dir_find_old_formats(t->io, path, on_old_format, o);
    struct stat st;

    if (err)
        obstacle_add(o, OBSTACLE_UNCHECKED, subject, "Run the check as Kafka's user, on the node's machine.",
                     "The message formats can't be read: %s", err_text(err));
    /* The owner of .lock is Kafka's user. The directory itself may belong to another user. */
    if (stat(arena_printf(o->arena, "%s/.lock", path), &st) == 0 && st.st_uid != geteuid())
        obstacle_add(o, OBSTACLE_UNCHECKED, subject,
                     arena_printf(o->arena,
                                  "Run the check with `sudo -u '#%u'`. Run weir as that user too, or Kafka "
                                  "can't use its files on the way back.",
                                  st.st_uid),
                     "The permissions were checked for user %u, but Kafka runs as user %u", geteuid(),
                     st.st_uid);
}

static void warn_if_relative(const char *path, struct obstacles *o)
{
    if (path && *path != '/')
        obstacle_add(o, OBSTACLE_WARNING, (struct subject){"path", arena_str(o->arena, SLICE(path))},
                     "Write the whole path into server.properties.",
                     "A relative path depends on where the node is started");
}

static void inspect_written_paths(const struct config *c, struct obstacles *o)
{
    const struct config_list dirs = config_list(c, config_is_null(c, C_log_dirs) ? C_log_dir : C_log_dirs);

    each_value (dir, dirs)
        warn_if_relative(dir, o);
    warn_if_relative(config_str(c, C_metadata_log_dir), o);
}

static void inspect_jvm(struct tool *t, const char *path, struct obstacles *o)
{
    char **words;
    const int n = local_kafka_arguments(t, path, &words);

    if (n > 0)
        obstacles_of_jvm(o, (const char *const *)words, n, t->world->env(t->world->arg, "KAFKA_OPTS"));
    else
        obstacle_add(
            o, OBSTACLE_UNCHECKED, NO_SUBJECT,
            "If they name a JAAS file, weir needs the same -Djava.security.auth.login.config in KAFKA_OPTS.",
            "No Kafka runs here with this file, so the flags of its JVM are unknown");
}

bool inspect_machine(struct tool *t, const char *path, struct obstacles *o)
{
    struct properties file = {0};
    const char **dirs;

    if (!tool_read_properties(t, path, &file))
        return false;
    if (!obstacles_of_file(o, &file))
        return true;
    inspect_jvm(t, path, o);
    struct config *c = inspect_settings(t, path, o);
    if (!c)
        return true;
    inspect_written_paths(c, o);
    const int blockers = obstacles_count(o, OBSTACLE_BLOCKER);
    for (int i = 0, n = storage_dirs(t, c, &dirs); i < n; i++)
        inspect_directory(t, dirs[i], o);
    const char *why = server_check(t->io, c, false, o->arena);
    /* server_check() stops at the first partition in an old format, which has been reported above. */
    if (why && obstacles_count(o, OBSTACLE_BLOCKER) > blockers)
        obstacle_add(o, OBSTACLE_UNCHECKED, NO_SUBJECT, "Run the check again when the old formats are gone.",
                     "Permissions, keys and logins weren't looked at");
    else if (why)
        obstacle_add(
            o, OBSTACLE_BLOCKER, NO_SUBJECT,
            "Correct that, and run the check again as Kafka's user: one such fault may hide another.",
            "weir wouldn't start: %s", why);
    config_drop(c);
    return true;
}
