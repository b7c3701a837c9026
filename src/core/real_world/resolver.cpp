#include "core/real_world/resolver.hpp"

#include <fmt/format.h>
#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "core/rt/completion.hpp"

namespace moldau::real_world {
namespace {

std::unexpected<error> lookup_error(const std::string& host, std::string_view why) {
  return fail(errc::network_exception, fmt::format("cannot resolve {}: {}", host, why));
}

resolver::addresses system_lookup(const std::string& host) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int failed = ::getaddrinfo(host.empty() ? nullptr : host.c_str(), "0", &hints, &found);
  if (failed == EAI_SYSTEM) return lookup_error(host, std::generic_category().message(errno));
  if (failed != 0) return lookup_error(host, ::gai_strerror(failed));
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(found, &::freeaddrinfo);
  std::vector<std::string> out;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0) {
      out.emplace_back(text.data());
    }
  }
  return out;
}

}  // namespace

/// Shared with the threads.
struct resolver::state {
  using waiter = rt::completion<addresses>*;

  /// On the core. A name is in here for as long as its thread runs, with or without waiters.
  std::map<std::string, std::vector<waiter>> running;
  /// Guards `home`, which is null once the resolver is gone.
  std::mutex mutex;
  rt::world* home = nullptr;

  /// False if it has its result already.
  bool withdraw(const std::string& host, waiter done) {
    const auto found = running.find(host);
    return found != running.end() && std::erase(found->second, done) > 0;
  }
  void finish(const std::string& host, const addresses& found) {
    const std::vector<waiter> woken = std::move(running[host]);
    running.erase(host);
    for (const waiter done : woken) done->set(addresses(found));
  }
};

resolver::resolver(rt::world& home, lookup how)
    : home_(home), lookup_(how ? std::move(how) : lookup(&system_lookup)), state_(std::make_shared<state>()) {
  state_->home = &home;
}

resolver::~resolver() {
  const std::lock_guard lock(state_->mutex);
  state_->home = nullptr;
}

result<void> resolver::start_lookup(const std::string& host) {
  try {
    std::thread([shared = state_, how = lookup_, host] {
      pthread_setname_np(pthread_self(), "moldau-lookup");
      addresses found = how(host);
      const std::lock_guard lock(shared->mutex);
      if (shared->home == nullptr) return;
      shared->home->post([shared, host, result = std::move(found)] { shared->finish(host, result); });
    }).detach();
  } catch (const std::system_error& failure) {
    return lookup_error(host, failure.what());
  }
  return {};
}

rt::task<resolver::addresses> resolver::resolve(std::string host, rt::time_point deadline) {
  if (!state_->running.contains(host)) MOLDAU_CO_TRY(start_lookup(host));
  rt::completion<addresses> done;
  state_->running[host].push_back(&done);
  // The frame may be destroyed while it waits.
  struct registration {
    std::shared_ptr<state> shared;
    const std::string& host;
    state::waiter done;
    ~registration() { shared->withdraw(host, done); }
  } const registered{state_, host, &done};
  const auto timer = home_.post_at(deadline, [&] {
    if (registered.shared->withdraw(host, &done))
      done.set(fail(errc::timed_out, fmt::format("cannot resolve {} in time", host)));
  });
  co_return co_await done;
}

}  // namespace moldau::real_world
