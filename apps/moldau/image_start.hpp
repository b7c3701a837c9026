#pragma once

#include "admin/cli/run.hpp"

namespace moldau::app {

/// `moldau start`. In the container image, a node without a file or a data folder of its own is started by the image's
/// script instead, which reads the container's variables and puts the data on its volume.
[[nodiscard]] int start_or_run_image_script(const cli::start_arguments& options);

}  // namespace moldau::app
