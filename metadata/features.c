#include "metadata/features.h"

const struct feature_row FEATURES[] = {
    {FEATURE_ELR, 0, ELR_VERSION},
    {FEATURE_GROUP, 0, GROUP_VERSION},
    {FEATURE_KRAFT, 0, KRAFT_VERSION},
    {FEATURE_METADATA, METADATA_VERSION_MIN, METADATA_VERSION},
    {FEATURE_SHARE, 0, SHARE_VERSION},
    {FEATURE_STREAMS, 0, STREAMS_VERSION},
    {FEATURE_TRANSACTION, 0, TRANSACTION_VERSION},
    {FEATURE_WEIR, 0, WEIR_VERSION},
};

const struct feature_row *feature_find(struct slice name)
{
    for (int i = 0; i < FEATURE_COUNT; i++)
        if (slice_eq(name, SLICE(FEATURES[i].name)))
            return &FEATURES[i];
    return NULL;
}

struct initial_features initial_features_of(int16_t metadata_version)
{
    return (struct initial_features){
        .metadata = metadata_version,
        .group = metadata_version >= METADATA_VERSION_GROUP ? GROUP_VERSION : 0,
        .transaction = metadata_version >= METADATA_VERSION_TRANSACTION ? TRANSACTION_VERSION : 0,
        .share = metadata_version >= METADATA_VERSION_DEAD_LETTERS
                     ? SHARE_VERSION_DEAD_LETTERS
                     : metadata_version >= METADATA_VERSION_SHARE,
        .streams = metadata_version >= METADATA_VERSION_STREAMS ? STREAMS_VERSION : 0,
        .elr = metadata_version >= METADATA_VERSION_ELR ? ELR_VERSION : 0};
}
