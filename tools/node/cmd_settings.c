/* `weir settings`: explains the settings of nodes, topics, groups and metrics subscriptions. docs/settings.md
 * and the manual page weir.properties(5) are generated from its output. */
#include "base/text/text.h"
#include "config/rows.h"
#include "tools/cli/commands.h"
#include <math.h>

/* clang-format off */
const struct flag flags_settings[] = {
    {"value-in", 0, FLAG_TEXT, "FILE", NULL, NULL, NULL}, /* for deploy/image/run; not in the help */
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

static const char *const RESOURCES[] = {[CONFIG_BROKER] = "server.properties",
                                        [CONFIG_TOPIC] = "topic",
                                        [CONFIG_GROUP] = "group",
                                        [CONFIG_CLIENT_METRICS] = "metrics"};
static const char *const TYPES[] = {
    [CONFIG_BOOLEAN] = "boolean", [CONFIG_STRING] = "string", [CONFIG_INT] = "int",
    [CONFIG_SHORT] = "short",     [CONFIG_LONG] = "long",     [CONFIG_DOUBLE] = "double",
    [CONFIG_LIST] = "list",       [CONFIG_CLASS] = "class",   [CONFIG_PASSWORD] = "password"};
static const char *const UPDATE_MODES[] = {[CONFIG_READ_ONLY] = "read-only",
                                           [CONFIG_PER_BROKER] = "per-broker",
                                           [CONFIG_CLUSTER_WIDE] = "cluster-wide",
                                           [CONFIG_DYNAMIC] = "dynamic"};

/* Describes the values that the setting takes. Returns NULL if its row names neither words nor a range. */
static const char *valid_values(const struct config_row *setting, struct arena *a)
{
    if (setting->words || isinf(setting->min))
        return setting->words;
    if (isinf(setting->max))
        return arena_printf(a, "at least %.16g", setting->min);
    return arena_printf(a, "%.16g to %.16g", setting->min, setting->max);
}

static enum config_update update_mode(enum config_id id)
{
    if (config_at_start_only(id))
        return CONFIG_READ_ONLY;
    return config_is_throttle_rate(id) ? CONFIG_CLUSTER_WIDE : config_row(id)->update;
}

/* Returns true if `word` is part of the setting's name. An internal setting is found only by its whole name,
 * which a user may have seen in the output of `weir configs`. */
static bool is_asked_for(const struct config_row *setting, const char *word)
{
    return setting->is_internal ? strcmp(setting->name, word) == 0 : strstr(setting->name, word) != NULL;
}

static void explain_settings(struct tool *t, const char *word)
{
    static const struct column columns[] = {
        COLUMN(NULL, "{name}"),
        COLUMN(NULL, "{what} ({of}; default: {default|none})"),
        {0},
    };
    static const struct layout layout = {.columns = columns, .padding = PAD_LIST};
    struct rows *r = &t->rows;
    int found = 0;

    rows_begin(r, NULL, &layout);
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const struct config_row *setting = config_row((enum config_id)i);

        if (!is_asked_for(setting, word))
            continue;
        found++;
        row_begin(r, NULL);
        row_str(r, "name", setting->name);
        row_str(r, "of", RESOURCES[setting->resource]);
        row_str(r, "default", setting->preset);
        if (setting->preset && !*setting->preset)
            row_label(r, "default", "empty");
        row_str(r, "type", TYPES[setting->type]);
        row_str(r, "values", valid_values(setting, &t->arena));
        row_str(r, "update", UPDATE_MODES[update_mode((enum config_id)i)]);
        row_bool(r, "used", setting->builtin || (!setting->idle && !setting->refused));
        row_str(r, "what", config_doc(setting, &t->arena));
        row_end(r);
    }
    rows_end(r);
    if (!found)
        tool_fail(t, "no setting has \"%s\" in its name; `weir settings` lists all", word);
}

/* Prints the value that a properties file has for one setting, or an empty line. The file needn't have all
 * that a node needs, and no default applies. A script reads the value, so no byte is escaped. */
static void print_value_in_file(struct tool *t, const char *name, const char *path)
{
    struct properties file;

    if (!tool_read_properties(t, path, &file))
        return;
    const char *text = properties_get(&file, name);
    const struct slice value = slice_trim(SLICE(text ? text : ""));
    bytes_printf(rows_text_buffer(&t->rows), "%.*s\n", STR(value));
}

void cmd_settings(struct tool *t)
{
    if (flag_given(&t->flags, "value-in"))
        print_value_in_file(t, tool_first_argument(t), flag_text(&t->flags, "value-in"));
    else
        explain_settings(t, tool_first_argument(t));
}
