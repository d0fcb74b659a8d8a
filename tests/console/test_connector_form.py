"""The connector form describes Ottla's plug-ins, and never contains a secret."""

import pytest

from ottla.connect.api.connector import Connector
from ottla.connect.config.plugins import Plugins
from ottla.console.pages.connector_descriptions import DESCRIPTIONS
from ottla.console.pages.connector_form import connector_form
from ottla.console.watching.connector_plugins import Definition, Setting, Value


@pytest.mark.integration
def test_every_ottla_connector_has_a_description() -> None:
    plugins = Plugins()
    plugins.import_extras()

    assert {plugin.class_name for plugin in plugins.all(Connector)} == DESCRIPTIONS.keys()


def test_a_password_is_hidden_even_if_its_name_does_not_reveal_it() -> None:
    form = connector_form([Setting(Definition(type="PASSWORD"), Value("pin"))], {"pin": "1234"})

    assert "1234" not in repr(form)


def test_a_drop_down_keeps_a_variable_as_its_value() -> None:
    form = connector_form([Setting(Definition(type="BOOLEAN"), Value("tls"))], {"tls": "${env:TLS}"})

    [field] = form.optional[""]
    assert (field.value, field.options) == ("${env:TLS}", ["true", "false", "${env:TLS}"])
