"""At-least-once, as Quix Streams promises."""

import os

from quixstreams import Application

app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    auto_offset_reset="earliest",
    state_dir=os.path.join(os.environ["ISTER_DIR"], os.environ["ISTER_COPY"]),
)
app.run(app.dataframe(app.topic("orders")).to_topic(app.topic("invoices")))
