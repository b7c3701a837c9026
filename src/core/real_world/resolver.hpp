#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::real_world {

/// Name look-ups for one core.
///
/// The system's look-up blocks and can't be interrupted. Each name therefore gets a thread of its own, which all who
/// ask for that name meanwhile share: a name that hangs delays no other name, no disk worker and no exit.
class resolver {
 public:
  using addresses = result<std::vector<std::string>>;
  /// Blocks. It must stay callable after the resolver is gone.
  using lookup = std::function<addresses(const std::string& host)>;

  /// By default with getaddrinfo.
  explicit resolver(rt::world& home, lookup how = {});
  resolver(const resolver&) = delete;
  resolver& operator=(const resolver&) = delete;
  ~resolver();

  /// The numeric addresses of `host`. Errors: `network_exception`, `timed_out`.
  [[nodiscard]] rt::task<addresses> resolve(std::string host, rt::time_point deadline);

 private:
  struct state;
  [[nodiscard]] result<void> start_lookup(const std::string& host);

  rt::world& home_;
  lookup lookup_;
  std::shared_ptr<state> state_;
};

}  // namespace moldau::real_world
