#include "tools/cli/settings.h"
#include "base/text/duration.h"
#include "base/whole_file.h"
#include "config/providers.h"
#include <limits.h>
#include <unistd.h>

static enum err read_file_for_config(void *arg, const char *path, struct bytes *to)
{
    return whole_file_read(((struct tool *)arg)->io, path, SIZE_MAX, to);
}

static const char *getenv_for_config(void *arg, const char *name)
{
    struct tool *t = arg;

    return t->world->env(t->world->arg, name);
}

static void print_config_warning(void *arg, const char *line)
{
    tool_warn(arg, "%s", line);
}

static void name_machine_for_config(void *arg, char *to, size_t capacity)
{
    host_full_name(((struct tool *)arg)->io, to, capacity);
}

struct config_world tool_config_world(struct tool *t)
{
    return (struct config_world){.env = getenv_for_config,
                                 .read = read_file_for_config,
                                 .warn = print_config_warning,
                                 .machine_name = name_machine_for_config,
                                 .working_dir = getcwd(arena_alloc(&t->arena, PATH_MAX), PATH_MAX),
                                 .arg = t};
}

bool tool_expand_settings(struct tool *t, struct properties *settings)
{
    const struct config_world world = tool_config_world(t);
    const char *fault = config_expand_client(&world, settings, &t->arena);

    if (fault)
        tool_usage(t, "%s", fault);
    return !fault;
}

void tool_convert_durations(struct tool *t, struct properties *settings)
{
    if (t->as_script)
        return;
    each (p, *settings) {
        const char *suffix = strrchr(p->name, '.') ?: "";
        int64_t ms;

        if (strcmp(suffix, ".ms") == 0 && p->value && duration_parse_short(p->value, &ms))
            p->value = arena_printf(&t->arena, "%lld", (long long)ms);
    }
}
