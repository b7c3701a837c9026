#include "moldau/connect/plugin.hpp"

#include "sink.hpp"
#include "source.hpp"

using moldau::connectors::mqtt::mqtt_sink;
using moldau::connectors::mqtt::mqtt_sink_task;
using moldau::connectors::mqtt::mqtt_source_task;

MOLDAU_CONNECT_LIBRARY(
    moldau::connect::library()
        .source<mqtt_source_task>({.class_name = "io.confluent.connect.mqtt.MqttSourceConnector", .version = "1.0"})
        .sink<mqtt_sink_task, mqtt_sink>({.class_name = "io.confluent.connect.mqtt.MqttSinkConnector",
                                          .version = "1.0"}))
