#pragma once

#include "admin/mirror/service.hpp"

namespace moldau::mirror {

/// `run_service` for options with `plain`.
[[nodiscard]] rt::task<result<void>> run_plain_service(site& source, site& destination, service_options options);

}  // namespace moldau::mirror
