#include "metadata/features.h"
#include "base/check.h"

#define INITIAL(field) offsetof(struct initial_features, field)

/* clang-format off */
const struct feature_row FEATURES[] = {
    {FEATURE_METADATA, METADATA_VERSION_MIN, METADATA_VERSION, INITIAL(metadata), .default_from = {0}},
    {FEATURE_KRAFT, 0, KRAFT_VERSION, INITIAL(kraft), .default_from = {[1] = 21}},
    {FEATURE_TRANSACTION, 0, TRANSACTION_VERSION, INITIAL(transaction), .default_from = {[2] = 24}},
    {FEATURE_GROUP, 0, GROUP_VERSION, INITIAL(group), .default_from = {[1] = 22}},
    {FEATURE_ELR, 0, ELR_VERSION, INITIAL(elr), .default_from = {[1] = 26}, .needs_metadata = METADATA_VERSION_ELR},
    {FEATURE_SHARE, 0, SHARE_VERSION, INITIAL(share), .default_from = {[1] = 28, [2] = 31}},
    {FEATURE_STREAMS, 0, STREAMS_VERSION, INITIAL(streams), .default_from = {[1] = 29}},
    {FEATURE_WEIR, 0, WEIR_VERSION, INITIAL(weir), .default_from = {0}},
};

/* The levels of metadata.version, with Kafka's names. */
static const struct {
    const char *name;
    bool adds_metadata; /* the level has new records or fields */
} METADATA_VERSIONS[METADATA_VERSION + 1] = {
    [7] = {"3.3-IV3", true},
    [8] = {"3.4-IV0", true},
    [9] = {"3.5-IV0", false}, {"3.5-IV1", false}, {"3.5-IV2", true},
    [12] = {"3.6-IV0", false}, {"3.6-IV1", true}, {"3.6-IV2", true},
    [15] = {"3.7-IV0", true}, {"3.7-IV1", false}, {"3.7-IV2", true}, {"3.7-IV3", false}, {"3.7-IV4", false},
    [20] = {"3.8-IV0", false},
    [21] = {"3.9-IV0", false},
    [22] = {"4.0-IV0", false}, {"4.0-IV1", true}, {"4.0-IV2", false}, {"4.0-IV3", false},
    [26] = {"4.1-IV0", false}, {"4.1-IV1", false},
    [28] = {"4.2-IV0", false}, {"4.2-IV1", false},
    [30] = {"4.3-IV0", true},
    [31] = {"4.4-IV0", false}, {"4.4-IV1", true}, {"4.4-IV2", true},
};
/* clang-format on */

const struct feature_row *feature_find(struct slice name)
{
    for (int i = 0; i < FEATURE_COUNT; i++)
        if (slice_eq(name, SLICE(FEATURES[i].name)))
            return &FEATURES[i];
    return NULL;
}

int16_t feature_default_level(const struct feature_row *f, int metadata_version)
{
    if (strcmp(f->name, FEATURE_METADATA) == 0)
        return (int16_t)metadata_version;
    for (int16_t level = FEATURE_LEVEL_MAX; level > 0; level--)
        if (f->default_from[level] && f->default_from[level] <= metadata_version)
            return level;
    return 0;
}

/* ---- metadata.version ---- */

int metadata_version_find(const char *text)
{
    const size_t len = strlen(text);

    /* The search goes downwards, so that a release such as "4.4" finds its last level. */
    for (int level = METADATA_VERSION; level >= METADATA_VERSION_MIN; level--) {
        const char *name = METADATA_VERSIONS[level].name;

        if (strncmp(name, text, len) != 0)
            continue;
        if (name[len] == 0 || name[len] == '-')
            return level;
    }
    return -1;
}

const char *metadata_version_name(int level)
{
    ASSERT(level >= METADATA_VERSION_MIN && level <= METADATA_VERSION);
    return METADATA_VERSIONS[level].name;
}

bool metadata_version_downgrade_loses(int from, int to)
{
    for (int level = from; level > to; level--)
        if (level > METADATA_VERSION || METADATA_VERSIONS[level].adds_metadata)
            return true;
    return false;
}

/* ---- a new cluster ---- */

int16_t initial_level(const struct initial_features *levels, const struct feature_row *f)
{
    int16_t level;

    memcpy(&level, (const char *)levels + f->initial_at, sizeof(level));
    return level;
}

void initial_level_set(struct initial_features *levels, const struct feature_row *f, int16_t level)
{
    memcpy((char *)levels + f->initial_at, &level, sizeof(level));
}

struct initial_features initial_features_of(int16_t metadata_version)
{
    struct initial_features levels = {0};

    for (int i = 0; i < FEATURE_COUNT; i++)
        initial_level_set(&levels, &FEATURES[i], feature_default_level(&FEATURES[i], metadata_version));
    levels.kraft = 0; /* kraft.version follows from how the first voters are named */
    return levels;
}
