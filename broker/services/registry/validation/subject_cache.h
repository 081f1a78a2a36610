/* The ids of the subjects whose topics check their records. */
#pragma once
#include "broker/node/node.h"

struct subject_cache *subject_cache_new(struct net_loop *net);
void subject_cache_stop(struct subject_cache *c, struct msg *call);
void subject_cache_drop(struct subject_cache *c);
