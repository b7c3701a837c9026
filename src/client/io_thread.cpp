#include "moldau/client/io_thread.hpp"

#include <utility>

#include "client/loop_thread.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::client {
namespace {

rt::task<void> run_later(rt::world& world, executor::time_point at, executor::work what) {
  co_await world.sleep_until(at);
  what();
}

}  // namespace

std::shared_ptr<io_thread> io_thread::start(std::function<void(log_severity, std::string_view)> log) {
  return std::shared_ptr<io_thread>(new io_thread(make_loop_thread(std::move(log))));
}

io_thread::io_thread(std::shared_ptr<rt::loop_thread> loop) : loop_(std::move(loop)) {}
io_thread::~io_thread() = default;

void io_thread::post(work what) {
  loop_->world().post(std::move(what));
}

void io_thread::post_at(time_point at, work what) {
  rt::world& world = loop_->world();
  world.post([&world, at, what = std::move(what)]() mutable { rt::spawn(run_later(world, at, std::move(what))); });
}

io_thread::time_point io_thread::now() const {
  return loop_->world().now();
}

bool io_thread::is_this_thread() const {
  return loop_->is_this_thread();
}

world io_thread::world() const {
  return moldau::world(loop_->world());
}

}  // namespace moldau::client
