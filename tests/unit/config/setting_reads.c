#include "tests/unit/config/setting_reads.h"
#include "broker/control/controller/control.h"
#include "config/rows.h"
#include "config/settings.h"

static struct watch {
    const struct weir_node *node; /* NULL: nothing is counted */
    const struct config *before;
    enum config_id id;
    int reads;
} watch;

void setting_reads_begin(const struct weir_node *node, enum config_id id)
{
    watch = (struct watch){.node = node, .before = control_config(node->node->control), .id = id};
}

int setting_reads_end(void)
{
    watch.node = NULL;
    return watch.reads;
}

/* Changes are checked with the file's config, or with one that is never published. */
static bool is_in_force(const struct config *c)
{
    return watch.node && c != watch.node->config && c == control_config(watch.node->node->control);
}

static void note_broker_read(const struct config *c, enum config_id id)
{
    if (is_in_force(c) && c != watch.before && id == watch.id)
        watch.reads++;
}

#define WRAP(name) typeof(name) __real_##name, __wrap_##name
#define WRAP_ACCESSOR(type, name)                                                                            \
    WRAP(name);                                                                                              \
    type __wrap_##name(const struct config *c, enum config_id id)                                            \
    {                                                                                                        \
        note_broker_read(c, id);                                                                             \
        return __real_##name(c, id);                                                                         \
    }

WRAP_ACCESSOR(int64_t, config_int)
WRAP_ACCESSOR(bool, config_bool)
WRAP_ACCESSOR(double, config_double)
WRAP_ACCESSOR(const char *, config_str)
WRAP_ACCESSOR(struct config_list, config_list)

WRAP(config_listener_value);
const char *__wrap_config_listener_value(const struct config *c, const char *listener, const char *setting)
{
    note_broker_read(c, config_find(CONFIG_BROKER, SLICE(setting)));
    return __real_config_listener_value(c, listener, setting);
}

/* A read from an image shows in image_config(). */
static void note_setting_read(struct settings s, enum config_id id)
{
    for (int i = 0; is_in_force(s.config) && id == watch.id && i < s.n_entries; i++)
        watch.reads += slice_is(s.entries[i].name, config_row(id)->name);
    for (int i = 0; watch.node && i < config_synonyms_count; i++)
        if (config_synonyms[i].of == id)
            note_broker_read(s.config, config_synonyms[i].broker);
}

#define WRAP_SETTING(type, name)                                                                             \
    WRAP(name);                                                                                              \
    type __wrap_##name(struct settings s, enum config_id id)                                                 \
    {                                                                                                        \
        note_setting_read(s, id);                                                                            \
        return __real_##name(s, id);                                                                         \
    }

WRAP_SETTING(int64_t, setting_int)
WRAP_SETTING(bool, setting_bool)
WRAP_SETTING(double, setting_double)
WRAP_SETTING(struct slice, setting_str)

WRAP(setting_list);
struct config_list __wrap_setting_list(struct settings s, enum config_id id, struct arena *a)
{
    note_setting_read(s, id);
    return __real_setting_list(s, id, a);
}

WRAP(image_config);
struct slice __wrap_image_config(const struct image *image, enum config_resource type, struct slice resource,
                                 const char *name)
{
    const struct slice value = __real_image_config(image, type, resource, name);

    if (watch.node && value.p && config_find(type, SLICE(name)) == watch.id)
        watch.reads++;
    return value;
}
