#include <chrono>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/application.hpp>
#include <sstream>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

std::vector<std::string> words_of(const std::string& line) {
  std::istringstream in(line);
  return {std::istream_iterator<std::string>(in), {}};
}

ms::builder count_words() {
  ms::builder flow;
  flow.stream<std::string, std::string>("lines")
      .flat_map_values(words_of)
      .group_by([](const std::string& word) { return word; })
      .count({.name = "words"})
      .to_stream()
      .to("counts");
  return flow;
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  const std::string state = std::filesystem::temp_directory_path() / "moldau-word-count-example";
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster).value().create_topics({{.name = "lines"}, {.name = "counts"}}).get().value();
  auto producer = producer::make({.client = cluster}).value();
  producer.send({.topic = "lines", .value = moldau::as_bytes("to be or not to be")}).get().value();

  auto app =
      ms::application::start(count_words(),
                             {.application_id = "word-count", .bootstrap_servers = {arguments[1]}, .state_dir = state})
          .value();
  auto reader = consumer::make({.client = cluster}).value();
  reader.assign({{{"counts", moldau::partition_id(0)}, moldau::offset(0)}}).get().value();
  std::size_t seen = 0;
  for (auto& record : reader) {
    std::cout << moldau::as_text(*record.key) << ' ' << moldau::serde<std::int64_t>().read(*record.value).value()
              << '\n';
    if (++seen == 6) break;
  }
  app.close().value();
  std::filesystem::remove_all(state);
}
