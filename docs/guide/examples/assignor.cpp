#include <algorithm>
#include <chrono>
#include <iostream>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>

// [guide
using namespace moldau::client;

/// Gives everything to the member with the most memory; the others stand by.
class strongest_first final : public assignor {
 public:
  explicit strongest_first(int memory_gib) : memory_(std::to_string(memory_gib)) {}

  std::string_view name() const override { return "strongest-first"; }
  /// What this member says of itself when it joins.
  std::optional<moldau::shared_bytes> user_data(const std::set<std::string>&) override {
    return moldau::shared_bytes::copy_of(moldau::as_bytes(memory_));
  }
  /// Called at one member only, which the group has chosen to lead.
  moldau::async<group_assignments> assign(assignable_topics topics, group_subscriptions members) override {
    const auto memory = [](const auto& member) { return std::stoi(std::string(as_text(*member.second.user_data))); };
    const std::string& strongest = std::ranges::max_element(members, {}, memory)->first;
    group_assignments out;
    for (const auto& [name, topic] : topics) {
      for (std::size_t i = 0; i < topic.partitions(); ++i) {
        out[strongest].partitions.push_back({name, moldau::partition_id(static_cast<std::int32_t>(i))});
      }
    }
    return out;
  }

 private:
  std::string memory_;
};

consumer join(const client_options& to_cluster, int memory_gib) {
  auto out = consumer::make({.client = to_cluster,
                             .group_id = "calculators",
                             .assignors = {std::make_shared<strongest_first>(memory_gib)}})
                 .value();
  out.subscribe({"calculations"}).get().value();
  return out;
}
// guide]

int main(int, char** arguments) {
  using namespace std::chrono_literals;
  const client_options to_cluster{.bootstrap_servers = {arguments[1]}};
  auto producer = producer::make({.client = to_cluster}).value();
  producer.send({.topic = "calculations", .value = moldau::as_bytes("1 + 1")}).get().value();
  auto small = join(to_cluster, 4);
  auto large = join(to_cluster, 64);
  while (large.assignment().get().value().empty()) {
    small.poll(50ms).get().value();
    large.poll(50ms).get().value();
  }
  std::cout << "the large one has all, the small one " << small.assignment().get().value().size() << '\n';
}
