#include <cstddef>
#include <string>
#include <vector>

#include "moldau/schema/avro_as_json.hpp"
#include "moldau/streams/rows.hpp"
#include "tests/streams/until_terminated.hpp"

/// Copies the rows of topics to other topics, until SIGTERM:
///
///     matrix_copy_rows BOOTSTRAP REGISTRY APPLICATION_ID STATE_DIR [FROM TO]...
int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() < 4) return 2;
  const auto registry = moldau::schema::registry_client::make({{"schema.registry.url", words[1]}});
  if (!registry) return 2;
  moldau::streams::builder flow;
  for (std::size_t i = 4; i + 1 < words.size(); i += 2) {
    moldau::streams::row_stream(flow, words[i], {.registry = moldau::schema::avro_as_json(*registry)}).to(words[i + 1]);
  }
  return run_until_terminated(flow,
                              {.application_id = words[2], .bootstrap_servers = {words[0]}, .state_dir = words[3]});
}
