// Checks what depends on the user's compiler and process: loops over temporary results, and global clients that close
// at exit. Arguments: the bootstrap server, then "write" or "read".
#include <chrono>
#include <expected>
#include <iostream>
#include <memory>
#include <moldau/client/admin.hpp>
#include <moldau/client/typed.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace {

using namespace moldau;
using namespace std::chrono_literals;

std::optional<client::producer> global_producer;
std::optional<client::consumer> global_consumer;
std::optional<client::admin> global_admin;

/// Counts its instances.
struct tracked {
  static inline int alive = 0;
  tracked() { ++alive; }
  tracked(const tracked& other) : numbers(other.numbers) { ++alive; }
  tracked& operator=(const tracked&) = default;
  ~tracked() { --alive; }
  std::vector<int> numbers{1};
};

result<tracked> make_tracked() {
  return tracked();
}

async<void> loop_in_coroutine(int& alive) {
  for ([[maybe_unused]] const int each : (co_await async<tracked>(tracked())).value().numbers) alive = tracked::alive;
  co_return result<void>();
}

bool loops_keep_their_ranges() {
  bool kept = true;
  for ([[maybe_unused]] const int each : make_tracked().value().numbers) kept = kept && tracked::alive > 0;
  for ([[maybe_unused]] const int each : (*make_tracked()).numbers) kept = kept && tracked::alive > 0;
  for ([[maybe_unused]] const int each : async<tracked>(tracked()).get().value().numbers) {
    kept = kept && tracked::alive > 0;
  }
  int alive = 0;
  return kept && loop_in_coroutine(alive).get() && alive > 0 && tracked::alive == 0;
}

result<bool> view_outlives_its_statement() {
  MOLDAU_TRY_ASSIGN(const std::string_view view, result<std::string>(std::string(100, 'x')));
  const std::string reuses_memory(100, 'y');
  return view == std::string(100, 'x');
}

/// Programs may use a result wherever they use a `std::expected`.
bool results_are_expected() {
  static_assert(std::is_same_v<result<int>, std::expected<int, error>>);
  static_assert(sizeof(result<int>) == sizeof(error) + alignof(error));
  static_assert(!std::is_copy_constructible_v<result<std::unique_ptr<int>>>);
  result<int> number = 1;
  const result<long> converted = number;
  result<bool> no = false;
  const result<bool> copied(no);
  result<std::vector<int>> list = fail(errc::closed);
  list = {1, 2};
  result<bool> assigned = true;
  assigned = no;
  number = fail(errc::closed, "closed");
  const result<std::string> moved = client::transaction_result<std::string>("text");
  try {
    static_cast<void>(number.value());
    return false;
  } catch (const std::bad_expected_access<error>& thrown) {
    if (thrown.error().code != errc::closed || thrown.what() != thrown.error().message) return false;
  }
#if __cpp_range_based_for < 202211L
  if (list.transform([](const auto& all) { return all.back(); }) != 2) return false;
  if (number.and_then([](int) { return result<void>(); }).error().code != errc::closed) return false;
#endif
  return converted == 1 && converted != number && number == fail(errc::closed, "closed") && number.value_or(2) == 2 &&
         !*copied && moved->size() == 4 && list->size() == 2 && !*assigned;
}

}  // namespace

int main(int /*count*/, char** arguments) {
  if (!loops_keep_their_ranges()) return std::cerr << "a loop went over a destroyed value\n", 1;
  if (!view_outlives_its_statement().value()) return std::cerr << "MOLDAU_TRY_ASSIGN left a dangling view\n", 1;
  if (!results_are_expected()) return std::cerr << "a result differs from std::expected\n", 1;

  const client::client_options to_cluster{.bootstrap_servers = {arguments[1]}};
  global_admin = client::admin::make(to_cluster).value();
  const topic_partition first{"globals", partition_id(0)};
  if (std::string_view(arguments[2]) == "write") {
    // Only the destructor sends it.
    global_producer = client::producer::make({.client = to_cluster, .linger_ms = 60'000}).value();
    return global_producer->send({.topic = first.topic, .partition = first.partition, .value = as_bytes("v")}, 0) ? 0
                                                                                                                  : 1;
  }
  const auto committed = global_admin->group_offsets("globals").get();
  if (committed && committed->contains(first)) return std::cout << "committed\n", 0;
  global_consumer = client::consumer::make(
                        {.client = to_cluster, .group_id = "globals", .offset_reset = client::offset_reset::earliest})
                        .value();
  global_consumer->subscribe({first.topic}).get().value();
  while (true) {
    for (const client::record_batch& batch : global_consumer->poll(1s).get().value().batches) {
      // Only the destructor commits it.
      for (const record_view& record : batch) return std::cout << as_text(*record.value) << '\n', 0;
    }
  }
}
