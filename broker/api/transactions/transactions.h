/* Handles InitProducerId with a transactional id. The caller has checked that the client is authorized for
 * the id. */
#pragma once
#include "broker/request/request.h"

void transactional_producer_init(struct request *r);
