/* `weir settings`: explains the settings of nodes, topics, groups and metrics subscriptions. The manual page
 * weir.properties(5) is generated from its output. */
#include "broker/config/config.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"

/* clang-format off */
const struct flag flags_settings[] = {FLAGS_TOOL, {0}};
/* clang-format on */

static const char *const RESOURCES[] = {[CONFIG_BROKER] = "server.properties",
                                        [CONFIG_TOPIC] = "topic",
                                        [CONFIG_GROUP] = "group",
                                        [CONFIG_CLIENT_METRICS] = "metrics"};

static void setting_json(struct tool *t, struct json *j, const struct config_row *row)
{
    json_open(j, NULL, '{');
    json_str(j, "name", row->name);
    json_str(j, "of", RESOURCES[row->resource]);
    json_str(j, "default", row->preset);
    json_str(j, "what", config_doc(row, &t->arena));
    json_close(j, '}');
}

void cmd_settings(struct tool *t)
{
    const char *word = tool_word(t);
    struct json j = tool_json(t);
    struct table table;
    int found = 0;

    table_init(&table, t->heap, 2);
    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const struct config_row *row = config_row((enum config_id)i);

        if (!strstr(row->name, word))
            continue;
        found++;
        if (t->json) {
            setting_json(t, &j, row);
            continue;
        }
        table_cell(&table, "%s", row->name);
        table_cell(&table, "%s (%s; default: %s)", config_doc(row, &t->arena), RESOURCES[row->resource],
                   !row->preset   ? "none"
                   : *row->preset ? row->preset
                                  : "empty");
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    } else {
        screen_list(t, &table);
    }
    table_drop(&table);
    if (!found)
        tool_fail(t, "no setting has \"%s\" in its name; `weir settings` lists all", word);
}
