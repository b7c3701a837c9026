#pragma once

#include <string>

#include "moldau/client/options.hpp"

namespace moldau::cli::io {

/// The subject of the client's own certificate in these `ssl.*` properties; empty if there is none that can be read.
[[nodiscard]] std::string own_certificate_subject(const client::properties& all);

}  // namespace moldau::cli::io
