#include "core/security/tls/https.hpp"

#include <chrono>
#include <optional>
#include <utility>

#include "core/rt/event.hpp"
#include "core/security/tls/certificate.hpp"
#include "core/security/tls/connection.hpp"
#include "core/security/tls/partial_reload.hpp"

namespace moldau::security::tls {
namespace {

constexpr auto https_reload_interval = std::chrono::seconds(10);
/// OpenSSL allocates up to 128 KiB for a handshake message that a peer merely announces.
constexpr std::size_t https_handshakes_max = 256;

struct reloading_context {
  settings chosen;
  std::shared_ptr<const context> current;
  rt::time_point loaded_at;
  std::string last_problem;
  /// If set, the trust store can't be loaded and every handshake fails with this error.
  std::optional<error> refusal;
  bool is_loading = false;
  rt::event loaded;
  std::size_t handshakes = 0;
  rt::event handshake_ended;
};

result<void> check_https_renewal(const context& current, const context& next, std::int64_t now_ms) {
  if (!current.certificate() || !next.certificate()) return {};
  const certificate_info& before = *current.certificate();
  const certificate_info& after = *next.certificate();
  MOLDAU_TRY(check_renewed_dates(before, after, now_ms));
  // An expired certificate serves none of its names.
  if (current.side() == side::client || now_ms > before.not_after_ms) return {};
  auto lost = find_lost_name(before, after);
  // Clients read the subject only if there are no alternative names.
  if (!lost && after.alternative_names.empty() && after.subject != before.subject) lost = before.subject;
  if (!lost) return {};
  return fail(errc::invalid_config, "the new certificate lacks " + *lost + ", which needs a restart");
}

rt::task<void> reload_context(reloading_context& state, rt::world& world) {
  std::string problem;
  const std::int64_t now_ms = world.wall_ms();
  const auto load = [&] {
    auto whole = context::load(world.files(), state.chosen, state.current->side());
    const auto checked = whole ? check_https_renewal(*state.current, **whole, now_ms) : std::unexpected(whole.error());
    if (checked) return whole;
    problem = checked.error().message;
    return load_with_earlier_key(world.files(), state.chosen, *state.current);
  };
  state.is_loading = true;
  auto next = co_await world.offload(load);
  state.is_loading = false;
  state.loaded_at = world.now();
  if (next) {
    state.current = *std::move(next);
    state.refusal.reset();
    if (!problem.empty()) problem = "keeping the former key and certificate: " + problem;
  } else {
    state.refusal = next.error();
    problem = "refusing new connections: " + next.error().message;
  }
  if (std::exchange(state.last_problem, problem) != problem && !problem.empty()) {
    world.log().named("http").warn("{}", problem);
  }
  state.loaded.notify_all();
}

rt::task<result<void>> reload_and_handshake(std::shared_ptr<reloading_context> state, rt::world& world,
                                            std::unique_ptr<rt::connection>& stream, std::string host,
                                            std::int64_t timeout_ms) {
  while (state->handshakes >= https_handshakes_max) co_await state->handshake_ended.wait();
  ++state->handshakes;
  if (state->is_loading) {
    // After an idle period the current trust store may be days old.
    co_await state->loaded.wait();
  } else if (world.now() - state->loaded_at >= https_reload_interval) {
    co_await reload_context(*state, world);
  }
  const http::secure_layer layer = https(state->current);
  result<void> outcome;
  if (state->refusal) {
    outcome = std::unexpected<error>(*state->refusal);
  } else {
    outcome = co_await layer(world, stream, host, timeout_ms);
  }
  --state->handshakes;
  if (state->handshake_ended.has_waiters()) world.post([state] { state->handshake_ended.notify_all(); });
  co_return outcome;
}

}  // namespace

result<http::secure_layer> reloading_https(rt::world& world, settings chosen, side role) {
  auto state = std::make_shared<reloading_context>();
  MOLDAU_TRY_ASSIGN(state->current, context::load(world.files(), chosen, role));
  state->chosen = std::move(chosen);
  state->loaded_at = world.now();
  return http::secure_layer(
      [state](rt::world& home, std::unique_ptr<rt::connection>& stream, const std::string& host,
              std::int64_t timeout_ms) { return reload_and_handshake(state, home, stream, host, timeout_ms); });
}

http::secure_layer https(std::shared_ptr<const context> with) {
  return [with = std::move(with)](rt::world& world, std::unique_ptr<rt::connection>& stream, const std::string& host,
                                  std::int64_t timeout_ms) {
    auto secure = std::make_unique<connection>(world, std::move(stream), with, host);
    auto handshake = secure->handshake(timeout_ms);
    stream = std::move(secure);
    return handshake;
  };
}

}  // namespace moldau::security::tls
