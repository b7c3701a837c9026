#include <fmt/format.h>
#include <fmt/ranges.h>

#include "moldau/client/share_consumer.hpp"
#include "moldau/client/transaction.hpp"
#include "records.hpp"
#include "talk.hpp"

namespace moldau::interop {
namespace {

/// Polls until there are records, and compares their "offset/delivery count".
std::vector<client::share_record> expect_deliveries(client::share_consumer& by, const std::string& wanted) {
  const client::polled_share polled = good(by.poll(std::chrono::seconds(60)).get(), "polling");
  std::vector<std::string> got;
  got.reserve(polled.records.size());
  for (const auto& one : polled.records) got.push_back(fmt::format("{}/{}", one.offset.value(), one.delivery_count));
  same("deliveries", wanted, fmt::format("{}", fmt::join(got, " ")));
  that(polled.failed_acknowledgements.empty(), "no acknowledgement has failed");
  return polled.records;
}

void acknowledge_in_every_way() {
  const topic_partition queue{"shared", partition_id(0)};
  create(queue.topic, 1);
  auto producer = good(client::producer::make(
      {.client = {.bootstrap_servers = {bootstrap}}, .linger_ms = 100, .transactional_id = "shared"}));
  good(result<void>(producer.init_transactions().get()));
  auto open = good(result<client::transaction>(producer.begin_transaction()));
  for (int i = 0; i < 5; ++i) static_cast<void>(open.send({.topic = queue.topic, .value = as_bytes("job")}));
  good(result<void>(open.commit().get()));
  client::admin admin = make_admin();
  good(good(admin.alter_share_group_offsets("shared", {{queue, offset(0)}}).get()).at(queue));

  auto consumer = good(client::share_consumer::make({.client = {.bootstrap_servers = {bootstrap}},
                                                     .group_id = "shared",
                                                     .explicit_acknowledgement = true,
                                                     .record_limit = true,
                                                     .poll_records_max = 4}));
  good(consumer.subscribe({queue.topic}).get());
  const auto first = expect_deliveries(consumer, "0/1 1/1 2/1 3/1");
  consumer.accept(first[0]);
  consumer.reject(first[1]);
  consumer.renew(first[2]);
  consumer.accept(first[3]);
  good(good(consumer.commit().get()).at(queue), "committing");
  consumer.accept(expect_deliveries(consumer, "4/1").front());
  consumer.release(first[2]);
  consumer.accept(expect_deliveries(consumer, "2/2").front());
  same("members", 1U, good(good(admin.describe_groups({"shared"}).get()).at("shared")).members.size());
  // The transaction's marker at offset 5 is finished only if the consumer acknowledges it as a gap.
  // The lag shows that; Kafka's stored start offset trails the last acknowledgement.
  wait_for("the group has finished all offsets", [&] {
    that(good(consumer.poll(std::chrono::milliseconds(100)).get()).records.empty(), "no record comes again");
    return good(good(admin.share_group_offsets("shared").get()).at(queue)).lag == 0;
  });
  good(consumer.close().get(), "closing");
}

}  // namespace

void check_sharing() {
  check("a share consumer accepts, releases, rejects and renews", acknowledge_in_every_way);
}

}  // namespace moldau::interop
