#include "server/broker/wiring/lazy_connection.hpp"

#include <optional>

#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::broker {

/// Shared with the task that opens it, which may outlive the `lazy_connection`.
struct lazy_connection::attempt {
  rt::endpoint address;
  std::optional<result<std::shared_ptr<peer::connection>>> outcome;
  rt::event settled;

  [[nodiscard]] bool is_usable() const { return !outcome || (outcome->has_value() && (**outcome)->is_open()); }
};

rt::task<void> lazy_connection::open(rt::world& world, std::shared_ptr<const connection_factory> factory,
                                     node_role role, peer::connection_options options, std::shared_ptr<attempt> self) {
  auto opened = co_await factory->open(world, role, self->address, std::move(options));
  if (self->outcome) {
    if (opened) (*opened)->close();
    co_return;
  }
  self->outcome = std::move(opened);
  self->settled.notify_all();
}

void lazy_connection::abandon(const std::shared_ptr<attempt>& old) {
  if (old == nullptr) return;
  if (!old->outcome) {
    old->outcome = fail(errc::closed, "the connection to " + old->address.to_string() + " isn't needed any more");
    old->settled.notify_all();
  } else if (old->outcome->has_value()) {
    (**old->outcome)->close();
  }
}

rt::task<result<std::shared_ptr<peer::connection>>> lazy_connection::to(rt::endpoint at) {
  if (closed_) co_return fail(errc::closed, "this node is stopping");
  std::shared_ptr<attempt> wanted = current_;
  if (!is_to(at) || !wanted->is_usable()) {
    wanted = std::make_shared<attempt>();
    wanted->address = std::move(at);
    abandon(std::exchange(current_, wanted));
    rt::spawn(open(world_, factory_, role_, options_, wanted));
  }
  if (!wanted->outcome) co_await wanted->settled.wait();
  co_return *wanted->outcome;
}

bool lazy_connection::is_to(const rt::endpoint& at) const {
  return current_ != nullptr && current_->address == at;
}

void lazy_connection::drop() {
  abandon(std::exchange(current_, nullptr));
}

void lazy_connection::close() {
  closed_ = true;
  drop();
}

}  // namespace moldau::broker
