"""Shows one window of Qt WebEngine until standard input ends. qt.go drives it.

The arguments are a directory for the profile, and then flags for Chromium. Each line of input is
JSON: a key to press, or the files for the next dialogue; a byte on descriptor 3 confirms it.
"""

import json
import os
import sys

from PyQt5.QtCore import QEvent, QSocketNotifier, Qt, QUrl
from PyQt5.QtGui import QKeyEvent
from PyQt5.QtWebEngineWidgets import QWebEnginePage, QWebEngineProfile, QWebEngineView
from PyQt5.QtWidgets import QApplication

app = QApplication(["browsertest", *sys.argv[2:]])
profile = QWebEngineProfile("browsertest")
profile.setPersistentStoragePath(sys.argv[1])
profile.setCachePath(sys.argv[1])
windows = []
files = []


class Page(QWebEnginePage):
    def chooseFiles(self, _mode, _old, _types):
        return files


class Window(QWebEngineView):
    def __init__(self):
        super().__init__()
        page = Page(profile, self)
        page.featurePermissionRequested.connect(
            lambda origin, feature: page.setFeaturePermission(origin, feature, QWebEnginePage.PermissionGrantedByUser)
        )
        page.windowCloseRequested.connect(self.close)
        self.setPage(page)
        self.resize(1440, 900)
        self.show()
        windows.append(self)

    def createWindow(self, _kind):
        return Window()


def press(event):
    name = event["key"]
    if len(name) == 1:
        key, text = ord(name.upper()), name
    else:
        key = getattr(Qt, "Key_" + name.replace("Arrow", "").replace("Enter", "Return"))
        text = {"Enter": "\r", "Tab": "\t"}.get(name, "")

    modifiers = Qt.ShiftModifier if event.get("modifiers", 0) & 8 else Qt.NoModifier
    for kind in QEvent.KeyPress, QEvent.KeyRelease:
        app.sendEvent(windows[0].focusProxy(), QKeyEvent(kind, key, modifiers, text))


def obey():
    line = sys.stdin.readline()
    if not line:
        return app.quit()

    order = json.loads(line)
    if isinstance(order, list):
        files[:] = order
    else:
        press(order)

    os.write(3, b".")


Window().load(QUrl("about:blank"))
orders = QSocketNotifier(0, QSocketNotifier.Read)
orders.activated.connect(obey)
app.exec_()
