#include "moldau/connect/plugin.hpp"

#include "source.hpp"

using moldau::connectors::datagen::datagen_source;
using moldau::connectors::datagen::datagen_task;

MOLDAU_CONNECT_LIBRARY(moldau::connect::library().source<datagen_task, datagen_source>(
    {.class_name = "io.confluent.kafka.connect.datagen.DatagenConnector", .version = "1.0"}))
