import { KafkaContainer } from "@testcontainers/kafka";

const kafka = await new KafkaContainer(process.argv[2]).start();
console.log(`bootstrap server: ${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
setTimeout(() => kafka.stop(), 3600_000);
