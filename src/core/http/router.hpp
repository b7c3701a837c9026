#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "core/http/message.hpp"
#include "core/rt/task.hpp"

namespace moldau::http {

/// Answers one request. The request stays the server's until the task has ended.
using handler = std::function<rt::task<response>(const request&)>;

/// How the server treats the bodies of one route.
struct body_rules {
  /// False for a route that takes any bytes. The limits on JSON don't apply to it.
  bool is_json = true;
  /// Set for a route whose chunked body may stay open. The handler then gets the body in parts, and the bodies of its
  /// responses are sent as they come, with the status of the first.
  /// Each request has a copy of this function, and calls it with each new piece of the body. It returns the position
  /// in that piece after the last whole document, or 0 if none ends there.
  std::function<std::size_t(std::string_view piece)> find_boundary = {};
  /// Whether more parts may follow a part that got this response. Required with `find_boundary`.
  std::function<bool(const response&)> may_continue = {};
};

/// Finds the handler for a method and a path. Patterns are paths whose `{name}` segments match any one segment; where
/// several match, literal segments win over `{name}` ones, from the left.
class router {
 public:
  /// One pattern may carry several methods. GET answers HEAD too.
  void add(method verb, std::string_view pattern, handler what, body_rules body = {});

  struct match {
    /// Null if no route of this path has the method, or there is no such path.
    const handler* found = nullptr;
    /// Set with `found`.
    const body_rules* body = nullptr;
    std::vector<name_value> parameters;
    /// The methods of the path; empty if there is no such path.
    std::vector<method> allowed;
  };
  [[nodiscard]] match find(method verb, const std::vector<std::string>& segments) const;

 private:
  struct route {
    method verb;
    std::vector<std::string> segments;
    handler what;
    body_rules body;
  };
  std::vector<route> routes_;
};

}  // namespace moldau::http
