from contextlib import ExitStack

from harness.object_store import remove_cloud_variables
from harness.table_tools import trusted_certificate


def pytest_configure(config):
    remove_cloud_variables()

    stack = ExitStack()
    stack.enter_context(trusted_certificate())
    config.add_cleanup(stack.close)

    # This imports the readers, which need the certificate first.
    config.pluginmanager.import_plugin("topic_cases")
