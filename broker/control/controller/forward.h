/* Forwards requests to the active controller on another node (KIP-590). A client's request travels unchanged
 * in an Envelope request, with the client's principal and address. The broker's own requests need no
 * Envelope.
 * Loop: any. forward_call() prepares a call, and controller_channel_send() then sends that call. */
#pragma once
#include "broker/control/controller/control.h"

/* Returns true if this call may be forwarded to another node. A request that arrived on the controller
 * listener may not, because such a client looks for the active controller itself. */
bool forward_allowed(const struct control_call *call);
/* Returns true if the active controller supports the call's API in the call's version, as far as this event
 * loop knows. The check is needed because the client may have sent its ApiVersions request before another
 * controller became active, or may have sent none. */
bool forward_version_known(const struct control_call *call);
/* Fills call->forwarded with the request that is to be sent to the active controller. The caller must still
 * set the callback `done` and the timeout in call->forwarded. The controller's response will be written to
 * call->out. */
void forward_call(struct control_call *call);
