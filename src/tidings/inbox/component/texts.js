// The texts in each language.

const TEXTS = {
  en: {
    title: "Notifications", unread: "Unread", all: "All", archived: "Archive", readAll: "Mark all as read",
    read: "Mark as read", unreadAgain: "Mark as unread", archive: "Move to archive", restore: "Restore from archive",
    close: "Close", more: "Show more", empty: "No notifications yet", allRead: "No unread notifications",
    emptyArchive: "The archive is empty", failed: "Could not load your notifications", retry: "Try again",
    notSaved: "Could not save the change", arrived: "New notification",
    unfold: "Read more", fold: "Show less",
    allCategories: "All categories", mute: "Mute this topic", unmute: "Unmute", muted: "Topic muted",
    mutes: "Muted topics", undo: "Undo", preferences: "Preferences", back: "Back",
    preferencesFailed: "Could not load your preferences", channels: "How we can contact you", always: "Always on",
    blocked: "Blocked for your address. Contact us to change this.",
    noAddress: "Not set up yet, so nothing arrives.",
    newsletters: "Your newsletters", otherMessages: "Other messages", otherChannels: "Other ways to reach you",
    allOff: "Turn all off", allOn: "Turn on again", otherNewsletters: "Other newsletters",
    everywhere: "Everywhere", here: "Only here",
    hereExplained: "Anything that you turned off everywhere is also off here.", frequency: "How often",
    usual: "Default", now: "Immediately", hour: "Hourly", day: "Daily", week: "Weekly",
  },
  de: {
    title: "Benachrichtigungen", unread: "Ungelesen", all: "Alle", archived: "Archiv",
    readAll: "Alle als gelesen markieren", read: "Als gelesen markieren", unreadAgain: "Als ungelesen markieren",
    archive: "Archivieren", restore: "Aus dem Archiv holen", close: "Schließen", more: "Mehr anzeigen",
    empty: "Noch keine Benachrichtigungen", allRead: "Keine ungelesenen Benachrichtigungen",
    emptyArchive: "Das Archiv ist leer", failed: "Die Benachrichtigungen konnten nicht geladen werden",
    retry: "Erneut versuchen", notSaved: "Die Änderung konnte nicht gespeichert werden",
    arrived: "Neue Benachrichtigung",
    unfold: "Weiterlesen", fold: "Weniger anzeigen",
    allCategories: "Alle Kategorien", mute: "Thema stummschalten", unmute: "Wieder einschalten",
    muted: "Stummgeschaltet", mutes: "Stummgeschaltete Themen", undo: "Rückgängig",
    preferences: "Einstellungen", back: "Zurück", preferencesFailed: "Die Einstellungen konnten nicht geladen werden",
    channels: "Kontaktwege", always: "Immer an", everywhere: "Überall", here: "Nur hier",
    blocked: "Für diese Adresse gesperrt. Der Support kann das ändern.",
    noAddress: "Noch nicht eingerichtet, daher kommt nichts an.",
    newsletters: "Abonnierte Newsletter", otherMessages: "Weitere Nachrichten", otherChannels: "Weitere Kontaktwege",
    allOff: "Alles ausschalten", allOn: "Wieder einschalten", otherNewsletters: "Weitere Newsletter",
    hereExplained: "Was überall ausgeschaltet ist, bleibt auch hier aus.", frequency: "Wie oft", usual: "Standard",
    now: "Sofort", hour: "Stündlich", day: "Täglich", week: "Wöchentlich",
  },
  es: {
    title: "Notificaciones", unread: "No leídas", all: "Todas", archived: "Archivo",
    readAll: "Marcar todo como leído", read: "Marcar como leída", unreadAgain: "Marcar como no leída",
    archive: "Archivar", restore: "Sacar del archivo", close: "Cerrar", more: "Mostrar más",
    empty: "Aún no hay notificaciones", allRead: "No hay notificaciones sin leer",
    emptyArchive: "El archivo está vacío", failed: "No se pudieron cargar las notificaciones",
    retry: "Reintentar", notSaved: "No se pudo guardar el cambio", arrived: "Nueva notificación",
    unfold: "Leer más", fold: "Mostrar menos",
    allCategories: "Todas las categorías", mute: "Silenciar este tema", unmute: "Dejar de silenciar",
    muted: "Tema silenciado", mutes: "Temas silenciados", undo: "Deshacer", preferences: "Preferencias",
    back: "Volver", preferencesFailed: "No se pudieron cargar las preferencias", channels: "Formas de contacto",
    always: "Siempre activado", everywhere: "En todas partes", here: "Solo aquí",
    blocked: "Bloqueado para tu dirección. Contáctanos para cambiarlo.",
    noAddress: "Aún sin configurar, así que no llega nada.",
    newsletters: "Tus boletines", otherMessages: "Otros mensajes", otherChannels: "Otras formas de contacto",
    allOff: "Desactivar todo", allOn: "Volver a activar", otherNewsletters: "Otros boletines",
    hereExplained: "Lo que está desactivado en todas partes también lo está aquí.", frequency: "Frecuencia",
    usual: "Predeterminada", now: "Al instante", hour: "Cada hora", day: "Cada día", week: "Cada semana",
  },
  fr: {
    title: "Notifications", unread: "Non lues", all: "Toutes", archived: "Archives",
    readAll: "Tout marquer comme lu", read: "Marquer comme lue", unreadAgain: "Marquer comme non lue",
    archive: "Archiver", restore: "Sortir des archives", close: "Fermer", more: "Afficher plus",
    empty: "Aucune notification pour l’instant", allRead: "Aucune notification non lue",
    emptyArchive: "Les archives sont vides", failed: "Impossible de charger les notifications",
    retry: "Réessayer", notSaved: "Impossible d’enregistrer la modification", arrived: "Nouvelle notification",
    unfold: "Lire la suite", fold: "Afficher moins",
    allCategories: "Toutes les catégories", mute: "Mettre ce sujet en sourdine", unmute: "Réactiver",
    muted: "Sujet en sourdine", mutes: "Sujets en sourdine", undo: "Annuler", preferences: "Préférences",
    back: "Retour", preferencesFailed: "Impossible de charger les préférences", channels: "Moyens de contact",
    always: "Toujours activé", everywhere: "Partout", here: "Ici seulement",
    blocked: "Bloqué pour votre adresse. Contactez-nous pour y remédier.",
    noAddress: "Pas encore configuré, donc rien n’arrive.",
    newsletters: "Vos newsletters", otherMessages: "Autres messages", otherChannels: "Autres moyens de contact",
    allOff: "Tout désactiver", allOn: "Réactiver", otherNewsletters: "Autres newsletters",
    hereExplained: "Ce qui est désactivé partout l’est aussi ici.", frequency: "Fréquence", usual: "Par défaut",
    now: "Immédiatement", hour: "Toutes les heures", day: "Tous les jours", week: "Toutes les semaines",
  },
  pt: {
    title: "Notificações", unread: "Não lidas", all: "Todas", archived: "Arquivo",
    readAll: "Marcar tudo como lido", read: "Marcar como lida", unreadAgain: "Marcar como não lida",
    archive: "Arquivar", restore: "Retirar do arquivo", close: "Fechar", more: "Mostrar mais",
    empty: "Ainda não há notificações", allRead: "Não há notificações não lidas",
    emptyArchive: "O arquivo está vazio", failed: "Não foi possível carregar as notificações",
    retry: "Tentar novamente", notSaved: "Não foi possível salvar a alteração", arrived: "Nova notificação",
    unfold: "Ler mais", fold: "Mostrar menos",
    allCategories: "Todas as categorias", mute: "Silenciar este assunto", unmute: "Reativar",
    muted: "Assunto silenciado", mutes: "Assuntos silenciados", undo: "Desfazer", preferences: "Preferências",
    back: "Voltar", preferencesFailed: "Não foi possível carregar as preferências", channels: "Canais de comunicação",
    always: "Sempre ativado", everywhere: "Em todos os lugares", here: "Só aqui",
    blocked: "Bloqueado para o seu endereço. Fale conosco para mudar isso.",
    noAddress: "Ainda não configurado, por isso nada chega.",
    newsletters: "Suas newsletters", otherMessages: "Outras mensagens", otherChannels: "Outros canais",
    allOff: "Desativar tudo", allOn: "Ativar novamente", otherNewsletters: "Outras newsletters",
    hereExplained: "O que está desativado em todos os lugares também fica desativado aqui.", frequency: "Frequência", usual: "Padrão",
    now: "Imediatamente", hour: "A cada hora", day: "Diariamente", week: "Semanalmente",
  },
  ar: {
    title: "الإشعارات", unread: "غير المقروءة", all: "الكل", archived: "الأرشيف",
    readAll: "تحديد الكل كمقروء", read: "تحديد كمقروء", unreadAgain: "تحديد كغير مقروء",
    archive: "نقل إلى الأرشيف", restore: "إخراج من الأرشيف", close: "إغلاق", more: "عرض المزيد",
    empty: "لا توجد إشعارات بعد", allRead: "لا توجد إشعارات غير مقروءة",
    emptyArchive: "الأرشيف فارغ", failed: "تعذّر تحميل الإشعارات",
    retry: "إعادة المحاولة", notSaved: "تعذّر حفظ التغيير", arrived: "إشعار جديد",
    unfold: "قراءة المزيد", fold: "عرض أقل",
    allCategories: "كل الفئات", mute: "كتم هذا الموضوع", unmute: "إلغاء الكتم", muted: "تم كتم الموضوع",
    mutes: "المواضيع المكتومة", undo: "تراجع", preferences: "التفضيلات", back: "رجوع",
    preferencesFailed: "تعذّر تحميل التفضيلات", channels: "طرق التواصل", always: "مفعّل دائمًا",
    blocked: "محظور لعنوانك. تواصل معنا لتغيير ذلك.",
    noAddress: "لم يُضبط بعد، لذا لا يصل شيء.",
    newsletters: "نشراتك الإخبارية", otherMessages: "رسائل أخرى", otherChannels: "طرق تواصل أخرى",
    allOff: "إيقاف الكل", allOn: "إعادة التفعيل", otherNewsletters: "نشرات إخبارية أخرى",
    everywhere: "في كل مكان", here: "هنا فقط", hereExplained: "ما أوقفته في كل مكان يبقى متوقفًا هنا أيضًا.",
    frequency: "التكرار", usual: "الافتراضي", now: "فورًا", hour: "كل ساعة", day: "يوميًا", week: "أسبوعيًا",
  },
  it: {
    title: "Notifiche", unread: "Non lette", all: "Tutte", archived: "Archivio", readAll: "Segna tutte come lette",
    read: "Segna come letta", unreadAgain: "Segna come non letta", archive: "Archivia",
    restore: "Ripristina dall’archivio", close: "Chiudi", more: "Mostra altre", empty: "Ancora nessuna notifica",
    allRead: "Nessuna notifica da leggere", emptyArchive: "L’archivio è vuoto",
    failed: "Impossibile caricare le notifiche", retry: "Riprova", notSaved: "Impossibile salvare la modifica",
    arrived: "Nuova notifica", unfold: "Leggi tutto", fold: "Mostra meno", allCategories: "Tutte le categorie",
    mute: "Silenzia questo argomento", unmute: "Riattiva", muted: "Argomento silenziato", mutes: "Argomenti silenziati",
    undo: "Annulla", preferences: "Preferenze", back: "Indietro",
    preferencesFailed: "Impossibile caricare le preferenze", channels: "Come possiamo contattarti",
    always: "Sempre attivo", blocked: "Bloccato per il tuo indirizzo. Contattaci per sbloccarlo.",
    noAddress: "Non ancora configurato, quindi non arriva nulla.", newsletters: "Le tue newsletter",
    otherMessages: "Altri messaggi", otherChannels: "Altri modi per contattarti", allOff: "Disattiva tutto",
    allOn: "Riattiva", otherNewsletters: "Altre newsletter", everywhere: "Ovunque", here: "Solo qui",
    hereExplained: "Ciò che hai disattivato ovunque è disattivato anche qui.", frequency: "Frequenza",
    usual: "Predefinita", now: "Subito", hour: "Ogni ora", day: "Ogni giorno", week: "Ogni settimana",
  },
  nl: {
    title: "Meldingen", unread: "Ongelezen", all: "Alle", archived: "Archief", readAll: "Alles markeren als gelezen",
    read: "Markeren als gelezen", unreadAgain: "Markeren als ongelezen", archive: "Archiveren",
    restore: "Terugzetten uit archief", close: "Sluiten", more: "Meer weergeven", empty: "Nog geen meldingen",
    allRead: "Geen ongelezen meldingen", emptyArchive: "Het archief is leeg", failed: "Kan je meldingen niet laden",
    retry: "Opnieuw proberen", notSaved: "Kan de wijziging niet opslaan", arrived: "Nieuwe melding",
    unfold: "Meer lezen", fold: "Minder weergeven", allCategories: "Alle categorieën", mute: "Dit onderwerp dempen",
    unmute: "Dempen opheffen", muted: "Onderwerp gedempt", mutes: "Gedempte onderwerpen", undo: "Ongedaan maken",
    preferences: "Voorkeuren", back: "Terug", preferencesFailed: "Kan je voorkeuren niet laden",
    channels: "Hoe we je mogen bereiken", always: "Altijd aan",
    blocked: "Geblokkeerd voor je adres. Neem contact met ons op om dit te wijzigen.",
    noAddress: "Nog niet ingesteld, dus er komt niets aan.", newsletters: "Je nieuwsbrieven",
    otherMessages: "Andere berichten", otherChannels: "Andere manieren om je te bereiken", allOff: "Alles uitzetten",
    allOn: "Weer aanzetten", otherNewsletters: "Andere nieuwsbrieven", everywhere: "Overal", here: "Alleen hier",
    hereExplained: "Wat je overal hebt uitgezet, staat ook hier uit.", frequency: "Hoe vaak", usual: "Standaard",
    now: "Direct", hour: "Elk uur", day: "Dagelijks", week: "Wekelijks",
  },
  pl: {
    title: "Powiadomienia", unread: "Nieprzeczytane", all: "Wszystkie", archived: "Archiwum",
    readAll: "Oznacz wszystkie jako przeczytane", read: "Oznacz jako przeczytane",
    unreadAgain: "Oznacz jako nieprzeczytane", archive: "Archiwizuj", restore: "Przywróć z archiwum", close: "Zamknij",
    more: "Pokaż więcej", empty: "Nie ma jeszcze powiadomień", allRead: "Brak nieprzeczytanych powiadomień",
    emptyArchive: "Archiwum jest puste", failed: "Nie udało się wczytać powiadomień", retry: "Spróbuj ponownie",
    notSaved: "Nie udało się zapisać zmiany", arrived: "Nowe powiadomienie", unfold: "Czytaj dalej",
    fold: "Pokaż mniej", allCategories: "Wszystkie kategorie", mute: "Wycisz ten temat", unmute: "Wyłącz wyciszenie",
    muted: "Temat wyciszony", mutes: "Wyciszone tematy", undo: "Cofnij", preferences: "Ustawienia", back: "Wstecz",
    preferencesFailed: "Nie udało się wczytać ustawień", channels: "Jak możemy się z Tobą kontaktować",
    always: "Zawsze włączone", blocked: "Zablokowane dla Twojego adresu. Skontaktuj się z nami, aby to zmienić.",
    noAddress: "Jeszcze nie skonfigurowano, więc nic nie dociera.", newsletters: "Twoje newslettery",
    otherMessages: "Inne wiadomości", otherChannels: "Inne sposoby kontaktu", allOff: "Wyłącz wszystko",
    allOn: "Włącz ponownie", otherNewsletters: "Inne newslettery", everywhere: "Wszędzie", here: "Tylko tutaj",
    hereExplained: "To, co jest wyłączone wszędzie, jest wyłączone także tutaj.", frequency: "Jak często",
    usual: "Domyślnie", now: "Od razu", hour: "Co godzinę", day: "Codziennie", week: "Co tydzień",
  },
  ru: {
    title: "Уведомления", unread: "Непрочитанные", all: "Все", archived: "Архив", readAll: "Прочитать все",
    read: "Отметить как прочитанное", unreadAgain: "Отметить как непрочитанное", archive: "Архивировать",
    restore: "Вернуть из архива", close: "Закрыть", more: "Показать ещё", empty: "Уведомлений пока нет",
    allRead: "Нет непрочитанных уведомлений", emptyArchive: "Архив пуст", failed: "Не удалось загрузить уведомления",
    retry: "Повторить", notSaved: "Не удалось сохранить изменение", arrived: "Новое уведомление",
    unfold: "Читать далее", fold: "Свернуть", allCategories: "Все категории", mute: "Отключить уведомления по теме",
    unmute: "Включить", muted: "Уведомления по теме отключены", mutes: "Темы без уведомлений", undo: "Отменить",
    preferences: "Настройки", back: "Назад", preferencesFailed: "Не удалось загрузить настройки",
    channels: "Как с вами связываться", always: "Всегда включено",
    blocked: "Заблокировано для вашего адреса. Свяжитесь с нами, чтобы это изменить.",
    noAddress: "Ещё не настроено, поэтому ничего не приходит.", newsletters: "Ваши рассылки",
    otherMessages: "Другие сообщения", otherChannels: "Другие способы связи", allOff: "Отключить всё",
    allOn: "Включить снова", otherNewsletters: "Другие рассылки", everywhere: "Везде", here: "Только здесь",
    hereExplained: "Всё, что вы отключили везде, отключено и здесь.", frequency: "Как часто", usual: "По умолчанию",
    now: "Сразу", hour: "Раз в час", day: "Раз в день", week: "Раз в неделю",
  },
  uk: {
    title: "Сповіщення", unread: "Непрочитані", all: "Усі", archived: "Архів", readAll: "Прочитати всі",
    read: "Позначити як прочитане", unreadAgain: "Позначити як непрочитане", archive: "Архівувати",
    restore: "Відновити з архіву", close: "Закрити", more: "Показати більше", empty: "Сповіщень поки немає",
    allRead: "Немає непрочитаних сповіщень", emptyArchive: "Архів порожній",
    failed: "Не вдалося завантажити сповіщення", retry: "Повторити", notSaved: "Не вдалося зберегти зміну",
    arrived: "Нове сповіщення", unfold: "Читати далі", fold: "Згорнути", allCategories: "Усі категорії",
    mute: "Вимкнути сповіщення з теми", unmute: "Увімкнути", muted: "Сповіщення з теми вимкнено",
    mutes: "Теми без сповіщень", undo: "Скасувати", preferences: "Налаштування", back: "Назад",
    preferencesFailed: "Не вдалося завантажити налаштування", channels: "Як із вами зв’язуватися",
    always: "Завжди ввімкнено", blocked: "Заблоковано для вашої адреси. Зв’яжіться з нами, щоб це змінити.",
    noAddress: "Ще не налаштовано, тому нічого не надходить.", newsletters: "Ваші розсилки",
    otherMessages: "Інші повідомлення", otherChannels: "Інші способи зв’язку", allOff: "Вимкнути все",
    allOn: "Увімкнути знову", otherNewsletters: "Інші розсилки", everywhere: "Усюди", here: "Лише тут",
    hereExplained: "Усе, що ви вимкнули всюди, вимкнено й тут.", frequency: "Як часто", usual: "За умовчанням",
    now: "Одразу", hour: "Щогодини", day: "Щодня", week: "Щотижня",
  },
  tr: {
    title: "Bildirimler", unread: "Okunmamış", all: "Tümü", archived: "Arşiv", readAll: "Tümünü okundu işaretle",
    read: "Okundu olarak işaretle", unreadAgain: "Okunmadı olarak işaretle", archive: "Arşivle",
    restore: "Arşivden çıkar", close: "Kapat", more: "Daha fazla göster", empty: "Henüz bildirim yok",
    allRead: "Okunmamış bildirim yok", emptyArchive: "Arşiv boş", failed: "Bildirimleriniz yüklenemedi",
    retry: "Tekrar dene", notSaved: "Değişiklik kaydedilemedi", arrived: "Yeni bildirim", unfold: "Devamını oku",
    fold: "Daha az göster", allCategories: "Tüm kategoriler", mute: "Bu konuyu sessize al", unmute: "Sesi aç",
    muted: "Konu sessize alındı", mutes: "Sessize alınan konular", undo: "Geri al", preferences: "Tercihler",
    back: "Geri", preferencesFailed: "Tercihleriniz yüklenemedi", channels: "Size nasıl ulaşabiliriz",
    always: "Her zaman açık", blocked: "Adresiniz için engellendi. Bunu değiştirmek için bize ulaşın.",
    noAddress: "Henüz ayarlanmadığı için hiçbir şey gelmiyor.", newsletters: "Bültenleriniz",
    otherMessages: "Diğer mesajlar", otherChannels: "Diğer iletişim yolları", allOff: "Tümünü kapat",
    allOn: "Yeniden aç", otherNewsletters: "Diğer bültenler", everywhere: "Her yerde", here: "Yalnızca burada",
    hereExplained: "Her yerde kapattıklarınız burada da kapalıdır.", frequency: "Sıklık", usual: "Varsayılan",
    now: "Hemen", hour: "Saatlik", day: "Günlük", week: "Haftalık",
  },
  ja: {
    title: "通知", unread: "未読", all: "すべて", archived: "アーカイブ", readAll: "すべて既読にする",
    read: "既読にする", unreadAgain: "未読にする", archive: "アーカイブする", restore: "アーカイブから戻す",
    close: "閉じる", more: "さらに表示", empty: "通知はまだありません", allRead: "未読の通知はありません",
    emptyArchive: "アーカイブは空です", failed: "通知を読み込めませんでした", retry: "再試行",
    notSaved: "変更を保存できませんでした", arrived: "新しい通知", unfold: "続きを読む", fold: "折りたたむ",
    allCategories: "すべてのカテゴリ", mute: "このトピックをミュート", unmute: "ミュート解除",
    muted: "トピックをミュート中", mutes: "ミュート中のトピック", undo: "元に戻す", preferences: "設定", back: "戻る",
    preferencesFailed: "設定を読み込めませんでした", channels: "受け取り方法", always: "常にオン",
    blocked: "この宛先への配信はブロックされています。変更するにはお問い合わせください。",
    noAddress: "未設定のため、何も届きません。", newsletters: "購読中のニュースレター",
    otherMessages: "その他のメッセージ", otherChannels: "その他の受け取り方法", allOff: "すべてオフにする",
    allOn: "オンに戻す", otherNewsletters: "その他のニュースレター", everywhere: "全体", here: "ここだけ",
    hereExplained: "全体でオフにしたものは、ここでもオフになります。", frequency: "頻度", usual: "デフォルト",
    now: "すぐに", hour: "1時間ごと", day: "毎日", week: "毎週",
  },
  ko: {
    title: "알림", unread: "읽지 않음", all: "전체", archived: "보관함", readAll: "모두 읽음으로 표시",
    read: "읽음으로 표시", unreadAgain: "읽지 않음으로 표시", archive: "보관함으로 이동", restore: "보관함에서 복원",
    close: "닫기", more: "더 보기", empty: "아직 알림이 없습니다", allRead: "읽지 않은 알림이 없습니다",
    emptyArchive: "보관함이 비어 있습니다", failed: "알림을 불러오지 못했습니다", retry: "다시 시도",
    notSaved: "변경 사항을 저장하지 못했습니다", arrived: "새 알림", unfold: "자세히 보기", fold: "접기",
    allCategories: "모든 카테고리", mute: "이 주제 알림 끄기", unmute: "알림 켜기", muted: "주제 알림 꺼짐",
    mutes: "알림을 끈 주제", undo: "실행 취소", preferences: "설정", back: "뒤로",
    preferencesFailed: "설정을 불러오지 못했습니다", channels: "수신 방법", always: "항상 켜짐",
    blocked: "이 주소로의 발송이 차단되어 있습니다. 변경하려면 문의해 주세요.",
    noAddress: "아직 설정되지 않아 아무것도 수신되지 않습니다.", newsletters: "구독 중인 뉴스레터",
    otherMessages: "기타 메시지", otherChannels: "다른 수신 방법", allOff: "모두 끄기", allOn: "다시 켜기",
    otherNewsletters: "다른 뉴스레터", everywhere: "모든 곳", here: "여기만",
    hereExplained: "모든 곳에서 끈 항목은 여기에서도 꺼집니다.", frequency: "수신 빈도", usual: "기본값", now: "즉시",
    hour: "매시간", day: "매일", week: "매주",
  },
  zh: {
    title: "通知", unread: "未读", all: "全部", archived: "已归档", readAll: "全部标为已读", read: "标为已读",
    unreadAgain: "标为未读", archive: "归档", restore: "取消归档", close: "关闭", more: "显示更多", empty: "暂无通知",
    allRead: "没有未读通知", emptyArchive: "没有已归档的通知", failed: "无法加载通知", retry: "重试",
    notSaved: "无法保存更改", arrived: "新通知", unfold: "展开", fold: "收起", allCategories: "所有类别",
    mute: "不再接收此话题的通知", unmute: "取消免打扰", muted: "话题已设为免打扰", mutes: "免打扰的话题", undo: "撤销",
    preferences: "偏好设置", back: "返回", preferencesFailed: "无法加载偏好设置", channels: "接收方式",
    always: "始终开启", blocked: "发往您地址的消息已被屏蔽。如需更改，请联系我们。",
    noAddress: "尚未设置，因此收不到任何消息。", newsletters: "您订阅的简报", otherMessages: "其他消息",
    otherChannels: "其他接收方式", allOff: "全部关闭", allOn: "重新开启", otherNewsletters: "其他简报",
    everywhere: "全局", here: "仅此处", hereExplained: "已全局关闭的内容在此处也会关闭。", frequency: "频率",
    usual: "默认", now: "立即", hour: "每小时", day: "每天", week: "每周",
  },
};

// Our `zh` is simplified, so these tags get English.
const TRADITIONAL_CHINESE = /^zh(?!-hans).*-(hant|tw|hk|mo)\b/i;

/** The texts for a language tag, with the page's `own` ones. Times are written in the language of the texts. */
export function languageOf(tag, own) {
  const short = tag.split("-")[0].toLowerCase();
  const isKnown = Object.hasOwn(TEXTS, short) && !TRADITIONAL_CHINESE.test(tag);
  const given = ownTextsIn(own);
  const locale = (isKnown || Object.keys(given).length > 0) && isLocale(tag) ? tag : "en";
  return { texts: { ...TEXTS[isKnown ? short : "en"], ...given }, locale, isRtl: short === "ar" };
}

/** The category and the name of each tab. */
export function tabsIn(json) {
  return entriesIn("tabs", json).filter(([category, name]) => category && name && typeof name === "string");
}

function entriesIn(attribute, given) {
  try {
    return Object.entries((typeof given === "string" ? JSON.parse(given || "{}") : given) ?? {});
  } catch (error) {
    console.warn(`The \`${attribute}\` of the inbox are not valid JSON: ${error}`);
    return [];
  }
}

function ownTextsIn(own) {
  const entries = entriesIn("texts", own);
  const unknown = entries.map(([name]) => name).filter((name) => !Object.hasOwn(TEXTS.en, name));
  if (unknown.length > 0) {
    console.warn(`The inbox has no text ${unknown.join(", ")}. Its \`texts\` are ${Object.keys(TEXTS.en).join(", ")}`);
  }
  const usable = entries.filter(([name, text]) => !unknown.includes(name) && text && typeof text === "string");
  return Object.fromEntries(usable);
}

function isLocale(tag) {
  try {
    return Intl.getCanonicalLocales(tag).length === 1;
  } catch {
    return false;
  }
}
