/* `weir client-metrics`: shows and changes the subscriptions, which say which clients push which metrics. */
#include "base/text/text.h"
#include "metadata/image.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListConfigResources.h"
#include "tools/admin/cmd_configs.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"
#include "tools/node/storage.h"

/* clang-format off */
const struct flag flags_client_metrics[] = {
    {"alter", 0, FLAG_BOOL, NULL, NULL, NULL, "create or change a subscription; an empty value resets a setting"},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete a subscription"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show the settings of one subscription, or of all"},
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the subscriptions"},
    {"name", 0, FLAG_TEXT, "NAME", NULL, NULL, "the name of the subscription"},
    {"generate-name", 0, FLAG_BOOL, NULL, NULL, NULL, "with --alter: choose a random name"},
    {"metrics", 0, FLAG_LIST, "PREFIX,...", NULL, NULL, "the metrics to push, such as org.apache.kafka.producer.; '*' means all"},
    {"interval", 0, FLAG_TEXT, "MS", NULL, NULL, "how often clients push; five minutes unless it is set"},
    {"match", 0, FLAG_LIST, "K=REGEX,...", NULL, NULL, "only the clients with this client_id, client_instance_id, client_software_name, "
                                                       "client_software_version, client_source_address or client_source_port"},
    FLAG_DRY_RUN,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

static const char *const settings[] = {"interval.ms", "match", "metrics"};
enum { N_SETTINGS = sizeof(settings) / sizeof(settings[0]) };

/* Joins the values of a flag that may be repeated with commas. Returns NULL if the flag isn't given. */
static const char *joined_flag(struct tool *t, const char *name)
{
    const struct flag_value *given = flag_list(&t->flags, name);
    const char *text = NULL;

    for (int i = 0; i < given->n; i++)
        text = text ? arena_printf(&t->arena, "%s,%s", text, given->list[i]) : given->list[i];
    return text;
}

/* Alters or deletes a subscription. A flag with an empty value resets its setting, and a subscription is
 * deleted by resetting all its settings. */
static void subscription_change(struct tool *t, const char *name, bool deleting)
{
    const char *const values[N_SETTINGS] = {flag_text(&t->flags, "interval"), joined_flag(t, "match"),
                                            joined_flag(t, "metrics")};
    const bool dry_run = flag_given(&t->flags, "dry-run");
    struct properties add = {0}, remove = {0};

    for (int i = 0; i < N_SETTINGS; i++) {
        struct properties *to = values[i] && *values[i] ? &add : &remove;

        if (deleting || values[i])
            *vector_add(&t->arena, to) = (struct property){.name = settings[i], .value = values[i]};
    }
    if (!configs_send_changes(t, client_any(), CONFIG_CLIENT_METRICS, name, &add, &remove))
        return;
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "name", name);
    row_bool(&t->rows, deleting ? "deleted" : "altered", !dry_run);
    if (dry_run)
        row_print(&t->rows, "The cluster accepts these changes. Nothing was changed.\n");
    else if (deleting)
        row_print(&t->rows, "Deleted client metrics config for {name}.\n");
    else
        row_print(&t->rows, "Altered client metrics config for {name}.\n");
    row_end(&t->rows);
}

static void subscription_describe(struct tool *t, struct slice name)
{
    static const struct layout layout = {.line = "  {name}={value|null}\n"};
    const struct client_call *call = configs_queue_describe(t, client_any(), CONFIG_CLIENT_METRICS, name);
    struct rows *r = &t->rows;

    session_wait(t);
    const struct DescribeConfigsResponse_DescribeConfigsResult *result = configs_described(t, call, name);
    if (!result)
        return;
    row_begin(r, NULL);
    row_text(r, "name", name);
    row_print(r, "Client metrics configs for {name} are:\n");
    rows_begin(r, "configs", &layout);
    each (config, result->configs) {
        row_begin(r, NULL);
        row_text(r, "name", config->name);
        row_text(r, "value", config->value);
        row_end(r);
    }
    rows_end(r);
    row_end(r);
}

/* Lists or describes the subscription named `only`, or all subscriptions if `only` is NULL. */
static void subscriptions_show(struct tool *t, const char *only, bool describing)
{
    const struct ListConfigResourcesResponse *out =
        configs_list_resources(t, CONFIG_CLIENT_METRICS, "subscriptions");
    const struct layout names = {.line = "{}\n", .empty = screen_is_terminal(t) ? "none\n" : "\n"};
    bool found = !only;

    if (!out)
        return;
    rows_begin(&t->rows, NULL, describing ? NULL : &names);
    for (int i = 0; i < out->config_resources.n && !t->ended; i++) {
        const struct slice name = out->config_resources.v[i].resource_name;

        if (only && !slice_is(name, only))
            continue;
        found = true;
        if (describing)
            subscription_describe(t, name);
        else
            row_text(&t->rows, NULL, name);
    }
    rows_end(&t->rows);
    if (!found)
        rows_printf(&t->rows,
                    "The client metric resource %s doesn't exist and doesn't have dynamic config.\n", only);
}

void cmd_client_metrics(struct tool *t)
{
    const struct flags *f = &t->flags;
    const bool altering = flag_given(f, "alter");
    const bool deleting = flag_given(f, "delete");
    const bool describing = flag_given(f, "describe");
    const bool listing = flag_given(f, "list");
    const bool generating = flag_given(f, "generate-name");
    const char *name = flag_text(f, "name");
    char generated[UUID_TEXT_LEN + 1];

    if (altering + deleting + describing + listing != 1)
        tool_usage(t, "client-metrics takes one of --alter, --delete, --describe and --list");
    else if (!altering &&
             (generating || flag_given(f, "metrics") || flag_given(f, "interval") || flag_given(f, "match")))
        tool_usage(t, "only --alter takes --generate-name, --metrics, --interval and --match");
    else if (altering && generating == (name != NULL))
        tool_usage(t, "--alter takes one of --name and --generate-name");
    else if (deleting && !name)
        tool_usage(t, "--delete needs --name");
    else if (listing && name)
        tool_usage(t, "--list takes no --name; use --describe");
    if (t->ended || !session_begin(t))
        return;
    if (generating) {
        storage_random_uuid(t, generated);
        name = generated;
    }
    if (altering || deleting)
        subscription_change(t, name, deleting);
    else
        subscriptions_show(t, name, describing);
}
