/* Forwards requests to the active controller on another node. A client's request travels unchanged in an
 * Envelope, with the client's principal and address. The broker's own requests need no Envelope.
 * Loop: any. forward_call() fills a call; controller_channel_send() then sends it. */
#pragma once
#include "broker/control/controller/control.h"

/* True if this call may go to another node. A call that arrived on the controller listener may not: that
 * client looks for the active controller itself. */
bool forward_allowed(const struct control_call *call);
/* True if the active controller supports this API in the call's version, as far as this loop knows. The
 * client may have asked for versions before the controller changed, or not at all. */
bool forward_version_known(const struct control_call *call);
/* Fills call->forwarded except for `done` and the timeout. The response goes to call->out. */
void forward_call(struct control_call *call);
