#pragma once

#include <memory>

#include "catalog.hpp"
#include "common/http/http_client.hpp"

namespace moldau::connectors::iceberg {

/// `given` has the properties after "iceberg.catalog."; `http` has everything but the URL. It connects on first use.
[[nodiscard]] std::unique_ptr<catalog> make_rest_catalog(connect::properties given, http_options http);

}  // namespace moldau::connectors::iceberg
