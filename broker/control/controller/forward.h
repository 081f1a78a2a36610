/* Forwards requests to the active controller on another node (KIP-590). A client's request travels unchanged
 * in an Envelope request, with the client's principal and address. The broker's own requests need no
 * Envelope.
 * Loop: any. forward_call() prepares a call, and controller_channel_send() then sends that call. */
#pragma once
#include "broker/control/controller/control.h"

/* Returns true if this call may be forwarded to another node. A request that arrived on the controller
 * listener may not, because such a client looks for the active controller itself. */
bool forward_allowed(const struct control_call *call);
/* Returns true if the active controller supports the call's API in the call's version, as far as this loop
 * knows. The check is needed because the client may have asked for the API versions before the controller
 * changed, or not at all. */
bool forward_version_known(const struct control_call *call);
/* Prepares call->forwarded for sending to the active controller. The caller still sets its `done` and its
 * timeout. The response will go to call->out. */
void forward_call(struct control_call *call);
