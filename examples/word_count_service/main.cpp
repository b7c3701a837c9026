#include <cctype>
#include <exception>
#include <iostream>
#include <moldau/streams/application.hpp>
#include <span>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "routes.hpp"

namespace {

namespace ms = moldau::streams;

std::vector<std::string> words_of(const std::string& line) {
  std::vector<std::string> words(1);
  for (const char each : line) {
    const auto lower = static_cast<char>(std::tolower(static_cast<unsigned char>(each)));
    if (word_count::word_characters.contains(lower)) {
      words.back() += lower;
    } else if (!words.back().empty()) {
      words.emplace_back();
    }
  }
  if (words.back().empty()) words.pop_back();
  return words;
}

moldau::result<void> run(std::span<char*> arguments) {
  moldau::client::properties settings{{"application.id", "word-count-service"}};
  for (const std::string each : arguments) {
    const std::size_t equals = each.find('=');
    if (equals == std::string::npos) return moldau::fail(moldau::errc::invalid_argument, each + " isn't name=value");
    settings[each.substr(0, equals)] = each.substr(equals + 1);
  }
  MOLDAU_TRY_ASSIGN(const ms::application_options options, ms::application_options::from_properties(settings));
  if (options.application_server.empty()) {
    return moldau::fail(moldau::errc::invalid_argument, "application.server=HOST:PORT is needed");
  }

  ms::builder flow;
  static_cast<void>(flow.stream<std::string, std::string>("lines")
                        .flat_map_values(words_of)
                        .group_by([](const std::string& word) { return word; })
                        .count({.name = "words"}));
  MOLDAU_TRY_ASSIGN(ms::application app, ms::application::start(flow, options));
  MOLDAU_TRY_ASSIGN(const auto counts, word_count::count_reader::open(app, "words"));

  std::stop_source ended;
  const std::jthread watcher([&] {
    static_cast<void>(app.wait());
    ended.request_stop();
  });
  try {
    word_count::serve_http(
        options.application_server, [&](const std::string& target) { return word_count::route(counts, target); },
        ended.get_token());
  } catch (const std::exception& thrown) {
    static_cast<void>(app.close());
    return moldau::fail(moldau::errc::io_error, options.application_server + ": " + thrown.what());
  }
  return app.close();
}

}  // namespace

int main(int count, char** arguments) {
  const moldau::result<void> outcome = run(std::span(arguments, static_cast<std::size_t>(count)).subspan(1));
  if (!outcome) std::cerr << outcome.error().message << '\n';
  return outcome ? 0 : 1;
}
