#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/http/message.hpp"
#include "core/rt/task.hpp"

namespace moldau::http {

struct login_refusal {
  int status = 401;
  std::string message = {};
  std::vector<name_value> headers = {};
  /// For the server's logs: the name that the client claimed, if such a user exists.
  std::string user = {};
};

/// Checks the login of a request whose body hasn't been read; returns nothing if it may pass, and then may set its
/// `user`. The request outlives the task. `security::basic_login` makes one; an empty one means that no login is
/// needed.
using login_check = std::function<rt::task<std::optional<login_refusal>>(request& head, std::string client_address)>;

}  // namespace moldau::http
