/* `weir settings`: explains the settings of nodes, topics, groups and metrics subscriptions. The manual page
 * weir.properties(5) is generated from its output. */
#include "broker/config/config.h"
#include "tools/cli/commands.h"

/* clang-format off */
const struct flag flags_settings[] = {FLAGS_TOOL, {0}};
/* clang-format on */

static const char *const RESOURCES[] = {[CONFIG_BROKER] = "server.properties",
                                        [CONFIG_TOPIC] = "topic",
                                        [CONFIG_GROUP] = "group",
                                        [CONFIG_CLIENT_METRICS] = "metrics"};

void cmd_settings(struct tool *t)
{
    static const struct column columns[] = {
        COLUMN(NULL, "{name}"),
        COLUMN(NULL, "{what} ({of}; default: {default|none})"),
        {0},
    };
    static const struct layout layout = {.columns = columns, .padding = PAD_LIST};
    const char *word = tool_first_argument(t);
    struct rows *r = &t->rows;
    int found = 0;

    rows_begin(r, NULL, &layout);
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const struct config_row *setting = config_row((enum config_id)i);

        if (!strstr(setting->name, word))
            continue;
        found++;
        row_begin(r, NULL);
        row_str(r, "name", setting->name);
        row_str(r, "of", RESOURCES[setting->resource]);
        row_str(r, "default", setting->preset);
        if (setting->preset && !*setting->preset)
            row_label(r, "default", "empty");
        row_str(r, "what", config_doc(setting, &t->arena));
        row_end(r);
    }
    rows_end(r);
    if (!found)
        tool_fail(t, "no setting has \"%s\" in its name; `weir settings` lists all", word);
}
