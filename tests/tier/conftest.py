from harness.object_store import remove_cloud_variables


def pytest_configure():
    remove_cloud_variables()
