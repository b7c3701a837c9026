#pragma once

#include <string>
#include <vector>

#include "sql/serve/access.hpp"
#include "sql/serve/http/responses.hpp"

namespace moldau::serve {

struct stream_request {
  std::string table = {};
  /// The `key` parameters.
  std::vector<std::string> keys = {};
  std::string last_id = {};
};

/// Sends a subscription until the connection ends. It returns an error only if it has sent nothing. `opened` has a
/// copy.
rt::task<result<void>> stream_events(service_parts& parts, user_access& user, channel& client,
                                     response_writer& responses, stream_request request, table_state opened);

}  // namespace moldau::serve
