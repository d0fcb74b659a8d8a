"""Browser tests for login, users and ACLs."""

import pytest
from playwright.sync_api import Page, expect

from tests.support.console import console
from tests.support.guarded import guarded_broker
from tests.system.console.browser import check_page

pytestmark = pytest.mark.needs("chromium")


def test_an_administrator_logs_in_and_manages_a_user_with_an_acl(page: Page) -> None:
    with guarded_broker() as (_, keys), console("", keys) as visitor:
        page.goto(f"{visitor.url}/access")
        page.get_by_label("Name").fill("root")
        page.get_by_label("Password").press_sequentially("wrong\n")
        expect(page.get_by_role("alert")).to_contain_text("Incorrect username")
        check_page(page, "login")
        page.get_by_label("Password").fill("secret")
        page.keyboard.press("Enter")

        page.get_by_role("button", name="Add a user").click()
        page.get_by_role("textbox", name="Name").fill("eve")
        page.get_by_role("textbox", name="Password").press_sequentially("secret\n")
        expect(page.get_by_role("row", name="eve")).to_contain_text("SCRAM-SHA-512")
        check_page(page, "users")

        page.get_by_role("row", name="eve").get_by_role("link").click()
        page.get_by_role("button", name="Add an ACL").click()
        page.keyboard.type("eve")
        page.get_by_role("textbox", name="Resource name").press_sequentially("vitals\n")
        expect(page.get_by_role("row", name="User:eve")).to_contain_text("ALLOW")

        page.get_by_role("button", name="Add an ACL").click()
        page.keyboard.type("eve")
        page.get_by_role("combobox", name="Resource type").select_option("CLUSTER")
        page.get_by_role("combobox", name="Operation").select_option("DESCRIBE")
        expect(page.get_by_label("I understand the risk")).to_be_hidden()
        page.get_by_role("button", name="Create").click()
        page.get_by_label("I understand the risk").check()
        page.get_by_role("button", name="Create").click()
        expect(page.get_by_role("row", name="CLUSTER")).to_contain_text("DESCRIBE")
        check_page(page, "acls")
        page.get_by_role("button", name="Delete DESCRIBE").click()
        page.get_by_role("dialog").get_by_role("button", name="Delete").click()
        expect(page.get_by_role("row", name="CLUSTER")).to_have_count(0)

        for tab in ("ACLs", "Users"):
            page.get_by_role("link", name=tab, exact=True).click()
            page.get_by_role("row", name="eve").get_by_role("button", name="Delete").click()
            page.get_by_role("dialog").get_by_role("button", name="Delete").click()
            expect(page.get_by_role("row", name="eve")).to_have_count(0)

        page.get_by_role("button", name="Log out").click()
        expect(page.get_by_role("heading", name="Log in")).to_be_visible()


def test_a_user_or_an_acl_that_could_never_work_is_rejected_with_the_reason(page: Page) -> None:
    with guarded_broker() as (_, keys), console("", keys) as visitor:
        page.request.post(f"{visitor.url}/login", form={"name": "root", "password": "secret"})
        page.goto(f"{visitor.url}/access")
        page.get_by_role("button", name="Add a user").click()
        page.get_by_role("textbox", name="Name").fill("josé")
        page.get_by_role("textbox", name="Password").press_sequentially("secret\n")
        expect(page.get_by_role("alert")).to_contain_text("SCRAM names are ASCII")

        page.goto(f"{visitor.url}/access/acls")
        page.get_by_role("button", name="Add an ACL").click()
        page.keyboard.type("ana")
        for name, host, reason in (
            ("lab*", "*", "use a prefix"),
            ("a, b", "*", "its own ACL"),
            ("lab", "::1", "0:0:0:0:0:0:0:1"),
        ):
            page.get_by_role("textbox", name="Resource name").fill(name)
            page.get_by_role("textbox", name="Host").fill(host)
            page.get_by_role("button", name="Create").click()
            expect(page.get_by_role("alert")).to_contain_text(reason)
