#pragma once

#include "core/http/secure_layer.hpp"
#include "sql/serve/access.hpp"
#include "sql/serve/channel.hpp"

namespace moldau::serve {

/// Serves one connection of HTTP until it ends, on the service's core. `tls` may be empty.
///
/// `http::server` can't stream a response, and spends more on a request than a lookup takes. This uses its parser.
rt::task<void> serve_http(service_parts& parts, login_desk& logins, const http::secure_layer& tls, channel& client);

}  // namespace moldau::serve
