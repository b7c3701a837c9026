#include "testing/fake_broker/loop_thread.hpp"

#include "core/real_world/loop_thread.hpp"

namespace moldau::testing::fake {

std::unique_ptr<rt::loop_thread> make_loop_thread() {
  return real_world::start_loop_thread({});
}

}  // namespace moldau::testing::fake
