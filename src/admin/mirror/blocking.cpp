#include "admin/mirror/blocking.hpp"

#include "moldau/client/io_thread.hpp"

namespace moldau::mirror {
namespace {

rt::task<void> deliver_outcome(rt::task<result<void>> work, promise<void> done) {
  done.set(co_await std::move(work));
}

}  // namespace

result<void> run_blocking(const site_options& sites, const std::function<rt::task<result<void>>(site*, site&)>& work) {
  const auto thread = client::io_thread::start();
  rt::world& world = *thread->world().get();
  const promise<void> done;
  async<void> outcome = done.get_async();
  world.post([&, done] { rt::spawn(deliver_outcome(with_sites(world, sites, work), done)); });
  return outcome.get();
}

}  // namespace moldau::mirror
